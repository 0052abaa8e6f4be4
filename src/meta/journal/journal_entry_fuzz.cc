#include "meta/journal/journal_entry.h"

#include <xxhash.h>

#include "codec/byte_writer.h"
#include "fuzz/fuzz_target.h"

// Few inputs have the right hash, so the decoder also gets each input with one.

namespace lakestream {
namespace {

/// The encoder cuts longer fields.
bool HasShortFields(const JournalHolder& holder) {
  return holder.id.size() < 256 && holder.name.size() < 256 && holder.address.size() < 256;
}

void TryEntry(const std::string& bytes) {
  Result<JournalEntry> entry = DecodeJournalEntry(Buffer::CopyOf(bytes), "journal/7");
  if (!FuzzAnswer("entry", entry.status(), {StatusCode::kCorrupt, StatusCode::kUnimplemented})) return;
  if (!HasShortFields(entry->head.holder)) return;
  const Buffer sealed = SealJournalEntry(*entry);
  const Result<JournalEntry> again = DecodeJournalEntry(sealed, "journal/7");
  LS_INVARIANT(again.ok() && again->head == entry->head && again->changes == entry->changes, "an entry round-trips");
  const bool fence = entry->head.term == entry->head.number && entry->changes.empty();
  LS_INVARIANT((sealed.size() == kFenceBytes) == fence, "only a fence has the size of a fence");
  LS_INVARIANT(NextFence(entry->head, JournalHolder()).Follows(entry->head), "any entry can be followed");
}

}  // namespace

void FuzzOne(ByteSpan input) {
  std::string bytes(AsText(input));
  const Result<JournalHead> head = DecodeJournalHead(bytes);
  if (FuzzAnswer("position", head.status(), {StatusCode::kCorrupt}) && HasShortFields(head->holder)) {
    LS_INVARIANT(DecodeJournalHead(EncodeJournalHead(*head)).value() == *head, "a position round-trips");
  }
  TryEntry(bytes);
  AppendBigEndian(bytes, XXH64(bytes.data(), bytes.size(), 0), sizeof(std::uint64_t));
  TryEntry(bytes);
}

}  // namespace lakestream
