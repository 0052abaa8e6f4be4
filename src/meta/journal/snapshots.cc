#include "meta/journal/snapshots.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "base/invariant.h"
#include "base/try.h"
#include "codec/byte_reader.h"
#include "codec/byte_writer.h"
#include "codec/compression/compression.h"
#include "objstore/iterator.h"

namespace lakestream {
namespace {

constexpr std::string_view kSnapshotPrefix = Journal::kSnapshotPrefix;
constexpr std::size_t kSnapshotDigits = 20;
constexpr std::size_t kBlockHeaderBytes = 4;
/// A block has about 1 MiB, and one more record of up to 4 MiB.
constexpr std::uint64_t kMaxBlockBytes = std::uint64_t{16} << 20;
constexpr std::uint64_t kSnapshotReadBytes = std::uint64_t{8} << 20;
constexpr std::int64_t kMinBytesBetweenSnapshots = std::int64_t{64} << 20;
constexpr Duration kMaxSnapshotAge = std::chrono::hours(24);

std::string SnapshotKey(std::int64_t number, std::int64_t total_bytes) {
  return fmt::format("{}{:020}-{:020}", kSnapshotPrefix, number, total_bytes);
}

std::optional<JournalSnapshot> ParseSnapshot(const ObjectInfo& object) {
  JournalSnapshot snapshot{object.key, 0, 0, object.size, object.modified};
  if (object.key.size() != SnapshotKey(0, 0).size()) return std::nullopt;
  const char* const number = object.key.data() + kSnapshotPrefix.size();
  const char* const bytes = number + kSnapshotDigits + 1;
  std::from_chars(number, number + kSnapshotDigits, snapshot.number);
  std::from_chars(bytes, bytes + kSnapshotDigits, snapshot.total_bytes);
  if (object.key != SnapshotKey(snapshot.number, snapshot.total_bytes)) return std::nullopt;
  return snapshot;
}

Result<Buffer> EncodeBlock(JournalEntry& block) {
  std::string frame;
  LS_TRY(Compress(Compression::kZstd, SealJournalEntry(block).span(), &frame));
  std::string out;
  AppendInt32(out, static_cast<std::int32_t>(frame.size()));
  return Buffer(out + frame);
}

Result<JournalEntry> DecodeBlock(const Buffer& frame, const std::string& key) {
  const Result<Buffer> bytes = Decompress(Compression::kZstd, frame.span(), kMaxBlockBytes);
  if (!bytes.ok()) return bytes.status().As(StatusCode::kCorrupt).With("object", key);
  return DecodeJournalEntry(*bytes, key);
}

/// Reads an object from front to back in large ranges.
class SnapshotInput {
 public:
  SnapshotInput(ObjectStore& objects, std::string key) : objects_(objects), key_(std::move(key)) {}

  Task<Result<Buffer>> NextFrame(OpContext context) {
    LS_CO_ASSIGN(const Buffer header, co_await Take(context, kBlockHeaderBytes));
    LS_CO_ASSIGN(const std::int32_t size, ByteReader(header.span(), key_).ReadInt32("size"));
    if (size <= 0 || static_cast<std::uint64_t>(size) > kMaxBlockBytes) {
      co_return CorruptAt("a snapshot's block has an impossible size", key_, "size", offset_);
    }
    co_return co_await Take(context, static_cast<std::uint64_t>(size));
  }

 private:
  Task<Result<Buffer>> Take(OpContext context, std::uint64_t size) {
    if (ahead_.size() < size) {
      const ByteRange range{offset_, std::max(size, kSnapshotReadBytes)};
      LS_CO_ASSIGN(ahead_, co_await objects_.Get(std::move(context), key_, range));
      if (ahead_.size() < size) co_return CorruptAt("a snapshot is incomplete", key_, "block", offset_);
    }
    Buffer taken = ahead_.Slice(0, size);
    ahead_ = ahead_.Slice(size, ahead_.size() - size);
    offset_ += size;
    co_return taken;
  }

  ObjectStore& objects_;
  const std::string key_;
  std::uint64_t offset_ = 0;
  Buffer ahead_;
};

/// The blocks form a hash chain that starts with the head's hash and ends with an empty block.
Task<Status> UploadBlocks(Runtime& runtime, OpContext context, RecordCursor& cursor, ObjectUpload& upload) {
  std::uint64_t previous_hash = cursor.head().hash;
  while (true) {
    const auto block = std::make_shared<JournalEntry>();
    block->head = cursor.head();
    block->previous_hash = previous_hash;
    LS_CO_ASSIGN(block->changes, co_await cursor.Next());
    Task<Result<Buffer>> encoding = RunBlocking(runtime, [block] { return EncodeBlock(*block); });
    LS_CO_ASSIGN(const Buffer bytes, co_await encoding);
    LS_CO_TRY(co_await upload.Append(context, BufferChain(bytes)));
    if (block->changes.empty()) co_return co_await upload.Complete(context);
    previous_hash = block->head.hash;
  }
}

}  // namespace

Task<Result<std::vector<JournalSnapshot>>> ListSnapshots(Journal& journal, OpContext context) {
  LS_CO_ASSIGN(std::vector<JournalSnapshot> snapshots, co_await ListSnapshotsOfAllHistories(journal, context));
  std::erase_if(snapshots, [base = journal.base()](const JournalSnapshot& each) { return each.number < base; });
  co_return snapshots;
}

Task<Result<std::vector<JournalSnapshot>>> ListSnapshotsOfAllHistories(Journal& journal, OpContext context) {
  std::vector<JournalSnapshot> snapshots;
  LS_CO_FOR_EACH(const ObjectInfo& object, IterateObjects(journal.objects(), context, std::string(kSnapshotPrefix))) {
    if (std::optional<JournalSnapshot> snapshot = ParseSnapshot(object)) snapshots.push_back(*std::move(snapshot));
  }
  co_return snapshots;
}

Task<Status> LoadSnapshot(Journal& journal, OpContext context, JournalSnapshot snapshot, WorkingCopy& copy) {
  SnapshotInput input(journal.objects(), snapshot.key);
  std::optional<std::uint64_t> head_hash;
  std::uint64_t previous_hash = 0;
  while (true) {
    LS_CO_ASSIGN(const Buffer frame, co_await input.NextFrame(context));
    Task<Result<JournalEntry>> decoding =
        RunBlocking(journal.runtime(), [frame, key = snapshot.key] { return DecodeBlock(frame, key); });
    LS_CO_ASSIGN(JournalEntry block, co_await decoding);
    if (!head_hash) head_hash = previous_hash = block.previous_hash;
    if (block.head.number != snapshot.number || block.previous_hash != previous_hash) {
      co_return Corrupt("the blocks of a snapshot do not belong together").With("object", snapshot.key);
    }
    previous_hash = std::exchange(block.head.hash, *head_hash);
    const bool last = block.changes.empty();
    // Until then the copy must not pass for complete.
    if (!last) block.head = JournalHead();
    LS_CO_TRY(co_await copy.Apply(context, std::make_shared<const JournalEntry>(std::move(block))));
    if (last) co_return OkStatus();
  }
}

Task<Status> SnapshotKeeper::WriteIfDue(OpContext context) {
  LS_CO_ASSIGN(const JournalHead head, co_await copy_.Head(context));
  if (newest_ && !IsDue(head) && !interrupted_) co_return OkStatus();
  // Another process of this machine may have written one.
  LS_CO_TRY(co_await FindNewest(context));
  if (IsDue(head)) {
    interrupted_ = true;
    LS_CO_TRY(co_await Write(context));
  }
  if (interrupted_) LS_CO_TRY(co_await DeleteCovered(context));
  interrupted_ = false;
  co_return OkStatus();
}

bool SnapshotKeeper::IsDue(const JournalHead& head) const {
  return IsApart(*newest_, JournalSnapshot{"", head.number, head.total_bytes, 0, journal_.runtime().clock.Wall()}, 1);
}

bool SnapshotKeeper::IsApart(const JournalSnapshot& earlier, const JournalSnapshot& later, double fraction) const {
  const auto reaches = [fraction](std::int64_t amount, std::int64_t interval) {
    return static_cast<double>(amount) >= fraction * static_cast<double>(interval);
  };
  const std::int64_t entries = later.number - earlier.number;
  // Staged payloads pass through the journal, and must not make a large snapshot due every few seconds.
  const std::int64_t max_bytes = std::max(kMinBytesBetweenSnapshots, 4 * static_cast<std::int64_t>(earlier.size));
  return entries > 0 &&
         (reaches(entries, max_entries_) || reaches(later.total_bytes - earlier.total_bytes, max_bytes) ||
          reaches(ToMillis(later.modified - earlier.modified), ToMillis(kMaxSnapshotAge)));
}

Task<Status> SnapshotKeeper::FindNewest(OpContext context) {
  LS_CO_ASSIGN(const std::vector<JournalSnapshot> snapshots, co_await ListSnapshots(journal_, context));
  if (!snapshots.empty()) {
    newest_ = snapshots.back();
    co_return OkStatus();
  }
  LS_CO_ASSIGN(const ObjectInfo origin, co_await journal_.objects().Head(context, Journal::EntryKey(0)));
  newest_ = JournalSnapshot();
  newest_->modified = origin.modified;
  co_return OkStatus();
}

Task<Status> SnapshotKeeper::Write(OpContext context) {
  LS_CO_ASSIGN(const std::unique_ptr<RecordCursor> cursor, co_await copy_.OpenCursor(context));
  const JournalHead head = cursor->head();
  const std::string key = SnapshotKey(head.number, head.total_bytes);
  Result<std::unique_ptr<ObjectUpload>> upload =
      co_await journal_.objects().StartUpload(context, key, PutMode::kCreate);
  Status status = upload.status();
  if (upload.ok()) {
    status = co_await UploadBlocks(journal_.runtime(), context, *cursor, **upload);
    if (!status.ok()) (void)co_await (*upload)->Abort(context);
  }
  co_return status.code() == StatusCode::kAlreadyExists ? OkStatus() : status;
}

Task<Status> SnapshotKeeper::DeleteCovered(OpContext context) {
  LS_CO_ASSIGN(const std::vector<JournalSnapshot> snapshots, co_await ListSnapshots(journal_, context));
  if (!snapshots.empty()) newest_ = snapshots.back();
  // Two processes of the holder may each write one at about the same time. Readers need the entries before both.
  const auto kept = std::find_if(snapshots.rbegin(), snapshots.rend(),
                                 [&](const JournalSnapshot& each) { return IsApart(each, snapshots.back(), 0.5); });
  if (kept == snapshots.rend()) co_return OkStatus();
  // A holder from before a restore sees the new history's snapshots, and must leave its own history as it is.
  LS_CO_ASSIGN(const JournalHead head, co_await copy_.Head(context));
  if (snapshots.back().number - head.number >= kHistoryGap) co_return OkStatus();
  LS_INVARIANT(kept->number < snapshots.back().number, "only entries below the newest snapshot are deleted");
  // A truncation deletes the snapshots before its end last, so the oldest shows where an interrupted one began.
  const auto obsolete = static_cast<std::size_t>(snapshots.rend() - kept - 1);
  LS_CO_ASSIGN(const bool untruncated, co_await journal_.Exists(context, snapshots.front().number));
  const std::int64_t after = untruncated ? journal_.base() : snapshots.front().number;
  LS_CO_TRY(co_await journal_.Truncate(context, after, kept->number));
  std::vector<std::string> keys;
  for (std::size_t i = 0; i < obsolete; ++i) keys.push_back(snapshots[i].key);
  if (!keys.empty()) LS_CO_TRY(co_await journal_.objects().Delete(context, std::move(keys)));
  // The rights to list and abort uploads are optional.
  (void)co_await journal_.objects().RemoveLeftovers(context, journal_.runtime().clock.Wall() - kMaxSnapshotAge);
  co_return OkStatus();
}

}  // namespace lakestream
