#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "meta/oxia/wire.h"
#include "runtime/runtime.h"

namespace lakestream::oxia {

/// Earlier releases' fsck ignores the keys of this directory.
inline constexpr std::string_view kWitnessKeyPrefix = "/lakestream/doctor/witness-";
/// Sorts directly after the keys of the witness.
inline constexpr std::string_view kWitnessKeysEnd = "/lakestream/doctor/witness.";

/// Shows that a shard's replicas have diverged; docs/adr/0016-oxia-client.md has the reasons.
///
/// Each replica numbers the puts that it applies, so one put more or less shifts every later version. A writer stores
/// a mark, and then a note with the version that the leader gave it. A replica that has both must agree with the note.
///
/// Thread safety: requires the client's mutex.
class Witness {
 public:
  enum class Put : std::uint8_t { kNone, kMark, kNote };

  Witness(Runtime& runtime, ShardId shard) : runtime_(runtime), shard_(shard) {}

  /// A ReadRequest for the records that Check needs.
  std::string ReadRequest() const;
  /// Errors: precondition_failed if the server that returned the records contradicts an earlier leader.
  Status Check(const std::vector<MaybeRecord>& records, std::string_view server) const;

  /// Forgets the last stream, since the next one may follow an election.
  void Reset();
  /// Adds the put that is due, if any, as the first of a WriteRequest. Only a request for `writing` begins a pair.
  Put Append(std::string& request, bool writing);
  void OnMarkStored(const WriteResult& mark, std::string_view server);

  /// Whether the stream has begun its first pair, and other writes must wait for the note.
  bool holds_writes() const { return marking_ && !written_; }
  bool has_note() const { return note_.has_value(); }

 private:
  Runtime& runtime_;
  const ShardId shard_;

  std::uint64_t slot_ = 0;
  std::string mark_;
  std::optional<std::string> note_;  ///< not sent yet
  bool marking_ = false;             ///< a mark is in flight
  bool written_ = false;             ///< this stream has stored a mark
  MonotonicTime due_;
};

}  // namespace lakestream::oxia
