#include "meta/journal/journal_entry.h"

#include <xxhash.h>

#include <utility>

#include "base/try.h"
#include "codec/byte_reader.h"
#include "codec/byte_writer.h"

namespace lakestream {
namespace {

constexpr std::string_view kJournalMagic = "lakejrnl";
constexpr std::int32_t kJournalFormat = 1;
constexpr std::size_t kHashBytes = 8;
constexpr std::size_t kMaxHolderField = 255;
/// Leaves room to add to each counter.
constexpr std::int64_t kMaxJournalCounter = std::int64_t{1} << 62;

void AppendSized(std::string& out, std::string_view bytes) {
  AppendInt32(out, static_cast<std::int32_t>(bytes.size()));
  out += bytes;
}

Result<ByteSpan> ReadSized(ByteReader& reader, std::string_view field) {
  LS_ASSIGN(const std::int32_t size, reader.ReadInt32(field));
  return reader.ReadBytes(static_cast<std::uint32_t>(size), field);
}

void AppendHead(std::string& out, const JournalHead& head, std::uint64_t hash) {
  AppendBigEndian(out, hash, kHashBytes);
  for (const std::int64_t value : {head.number, head.term, head.next_version, head.last_created_ms, head.total_bytes}) {
    AppendInt64(out, value);
  }
  out.push_back(head.released ? 1 : 0);
  for (const std::string* field : {&head.holder.id, &head.holder.name, &head.holder.address}) {
    AppendSized(out, std::string_view(*field).substr(0, kMaxHolderField));
  }
}

Result<JournalHead> ReadHead(ByteReader& reader) {
  JournalHead head;
  LS_ASSIGN(const std::int64_t hash, reader.ReadInt64("hash"));
  head.hash = static_cast<std::uint64_t>(hash);
  for (std::int64_t* value : {&head.number, &head.term, &head.next_version, &head.last_created_ms, &head.total_bytes}) {
    LS_ASSIGN(*value, reader.ReadInt64("counter"));
    if (*value < -1 || *value > kMaxJournalCounter) return reader.Fail("a counter is out of range", "counter");
  }
  LS_ASSIGN(const ByteSpan released, reader.ReadBytes(1, "released"));
  head.released = released[0] != 0;
  for (std::string* field : {&head.holder.id, &head.holder.name, &head.holder.address}) {
    LS_ASSIGN(const ByteSpan text, ReadSized(reader, "holder"));
    *field = AsText(text);
  }
  return head;
}

Result<RecordEffect> ReadChange(ByteReader& reader, const Buffer& bytes) {
  RecordEffect change;
  LS_ASSIGN(const ByteSpan kind, reader.ReadBytes(1, "kind"));
  if (kind[0] < 1 || kind[0] > 3) return reader.Fail("unknown kind of change", "kind");
  change.kind = static_cast<RecordEffect::Kind>(kind[0]);
  LS_ASSIGN(const ByteSpan key, ReadSized(reader, "key"));
  change.key = AsText(key);
  LS_ASSIGN(const ByteSpan value, ReadSized(reader, "value"));
  change.value = bytes.Slice(reader.offset() - value.size(), value.size());
  if (change.kind != RecordEffect::Kind::kPut) return change;
  LS_ASSIGN(change.version, reader.ReadInt64("version"));
  LS_ASSIGN(change.created_ms, reader.ReadInt64("created_ms"));
  return change;
}

}  // namespace

JournalEntry NextEntry(const JournalHead& head, std::vector<RecordEffect> changes) {
  JournalEntry entry{head, head.hash, std::move(changes)};
  ++entry.head.number;
  for (const RecordEffect& change : entry.changes) {
    entry.head.total_bytes += static_cast<std::int64_t>(change.key.size() + change.value.size());
  }
  return entry;
}

JournalEntry NextFence(const JournalHead& head, JournalHolder holder) {
  JournalEntry fence = NextEntry(head);
  fence.head.term = fence.head.number;
  fence.head.released = false;
  fence.head.holder = std::move(holder);
  // Log IDs are versions, so a new deployment skips none.
  if (head.number > 0) fence.head.next_version += kUnjournaledVersions;
  return fence;
}

Buffer SealJournalEntry(JournalEntry& entry) {
  std::string out(kJournalMagic);
  AppendInt32(out, kJournalFormat);
  AppendHead(out, entry.head, entry.previous_hash);
  AppendInt32(out, static_cast<std::int32_t>(entry.changes.size()));
  for (const RecordEffect& change : entry.changes) {
    out.push_back(static_cast<char>(change.kind));
    AppendSized(out, change.key);
    AppendSized(out, change.value.text());
    if (change.kind != RecordEffect::Kind::kPut) continue;
    AppendInt64(out, change.version);
    AppendInt64(out, change.created_ms);
  }
  // The blocks of a snapshot that ends at a fence have that fence's head, and changes.
  if (entry.head.term == entry.head.number && entry.changes.empty()) {
    out.resize(kFenceBytes - kHashBytes);
  } else if (out.size() == kFenceBytes - kHashBytes) {
    out.push_back(0);
  }
  entry.head.hash = XXH64(out.data(), out.size(), 0);
  AppendBigEndian(out, entry.head.hash, kHashBytes);
  return Buffer(std::move(out));
}

Result<JournalEntry> DecodeJournalEntry(const Buffer& bytes, std::string_view object) {
  if (bytes.size() < kJournalMagic.size() + kHashBytes || !bytes.text().starts_with(kJournalMagic)) {
    return CorruptAt("not a journal entry", object, "magic", 0);
  }
  const std::size_t hashed = bytes.size() - kHashBytes;
  LS_ASSIGN(const std::int64_t stored, ByteReader(bytes.span().subspan(hashed), object).ReadInt64("hash"));
  const std::uint64_t hash = XXH64(bytes.data(), hashed, 0);
  if (hash != static_cast<std::uint64_t>(stored)) {
    return CorruptAt("a journal entry does not match its hash", object, "hash", hashed);
  }
  ByteReader reader(bytes.span().first(hashed).subspan(kJournalMagic.size()), object, kJournalMagic.size());
  LS_ASSIGN(const std::int32_t format, reader.ReadInt32("format"));
  if (format != kJournalFormat) {
    return Unimplemented("unsupported journal format; use a newer release").With("format", format);
  }
  JournalEntry entry;
  LS_ASSIGN(entry.head, ReadHead(reader));
  entry.previous_hash = std::exchange(entry.head.hash, hash);
  LS_ASSIGN(const std::int32_t count, reader.ReadInt32("count"));
  if (count < 0) return reader.Fail("the number of changes is negative", "count");
  for (std::int32_t i = 0; i < count; ++i) {
    LS_ASSIGN(RecordEffect change, ReadChange(reader, bytes));
    entry.changes.push_back(std::move(change));
  }
  return entry;
}

std::string EncodeJournalHead(const JournalHead& head) {
  std::string out;
  AppendHead(out, head, head.hash);
  return out;
}

Result<JournalHead> DecodeJournalHead(std::string_view bytes) {
  if (bytes.empty()) return JournalHead();
  ByteReader reader(AsBytes(bytes), "the journal position");
  return ReadHead(reader);
}

}  // namespace lakestream
