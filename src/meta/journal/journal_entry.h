#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "lakestream/status.h"
#include "meta/record_effect.h"

namespace lakestream {

// The bytes of the journal (docs/format/journal.md). Pure.

/// Every fence has this size and no other entry has, so that a listing shows which entries must never be deleted.
inline constexpr std::size_t kFenceBytes = 1024;
/// Sessions and ephemeral records may use this many versions without an entry. A fence skips them.
inline constexpr std::int64_t kUnjournaledVersions = 4096;

/// Who wrote a fence. Each field is cut at 255 bytes.
struct JournalHolder {
  std::string id;       ///< of the working copy; random
  std::string name;     ///< for messages
  std::string address;  ///< host:port of a gateway; empty for other programs

  friend bool operator==(const JournalHolder&, const JournalHolder&) = default;
};

/// The state of the journal after an entry.
struct JournalHead {
  std::int64_t number = -1;
  std::uint64_t hash = 0;  ///< of the entry, and through its previous_hash of all before it
  std::int64_t term = -1;  ///< the number of the last fence
  bool released = true;
  JournalHolder holder;
  std::int64_t next_version = 1;
  std::int64_t last_created_ms = 0;
  std::int64_t total_bytes = 0;  ///< of the keys and values in all entries

  bool HeldBy(std::string_view id) const { return !released && holder.id == id; }
  friend bool operator==(const JournalHead&, const JournalHead&) = default;
};

struct JournalEntry {
  JournalHead head;
  std::uint64_t previous_hash = 0;
  std::vector<RecordEffect> changes;

  bool Follows(const JournalHead& before) const {
    return head.number == before.number + 1 && previous_hash == before.hash;
  }
};

/// The entry with these changes that follows `head`.
JournalEntry NextEntry(const JournalHead& head, std::vector<RecordEffect> changes = {});
/// The fence that follows `head`.
JournalEntry NextFence(const JournalHead& head, JournalHolder holder);

/// Sets the entry's hash.
Buffer SealJournalEntry(JournalEntry& entry);
/// The values share `bytes`. Errors: corrupt, unimplemented (a newer format).
Result<JournalEntry> DecodeJournalEntry(const Buffer& bytes, std::string_view object);

std::string EncodeJournalHead(const JournalHead& head);
/// No bytes stand for the state before the first entry. Errors: corrupt.
Result<JournalHead> DecodeJournalHead(std::string_view bytes);

}  // namespace lakestream
