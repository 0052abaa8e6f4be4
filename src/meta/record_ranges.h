// Finds what has changed in a store by comparing digests of key ranges (docs/adr/0057-automatic-backups.md). Only
// lasting records count. All calls block.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "lakestream/status.h"
#include "meta/snapshot_record.h"

namespace lakestream {

class ChangeWriter;

/// Identifies a set of records, since every write has a version of its own.
struct RangeDigest {
  static constexpr std::int64_t kPrime = 2'147'483'647;

  std::int64_t records = 0;
  std::int64_t sum = 0;  ///< of each version's cube modulo kPrime

  void Add(std::int64_t version) {
    const std::int64_t rest = version % kPrime;
    ++records;
    sum += rest * rest % kPrime * rest % kPrime;
  }
  friend bool operator==(const RangeDigest&, const RangeDigest&) = default;
};

/// A store's side of the comparison.
class RangeReader {
 public:
  /// An empty `from` is the start of all keys, and an empty `to` their end.
  struct Span {
    std::string_view from;
    std::string_view to;
    std::int64_t above = -1;  ///< for Read: only greater versions
  };
  struct Counts {
    RangeDigest older;  ///< of the records up to the given version
    std::int64_t newer = 0;
  };
  struct State {
    std::int64_t next_version = 0;
    bool staging = false;  ///< the layout allows it
  };

  virtual ~RangeReader() = default;

  /// Until it is frozen, each call may see later writes than the one before. Then all see one snapshot.
  virtual bool frozen() const = 0;
  virtual Status Freeze() = 0;
  virtual Result<State> ReadState() = 0;
  virtual Result<std::vector<Counts>> Count(std::span<const Span> spans, std::int64_t version) = 0;
  /// Passes the records with versions up to `through` to the sink, in key order. Requires: the spans ascend.
  virtual Status Read(std::span<const Span> spans, std::int64_t through, const RecordSink& sink) = 0;
};

/// Describes a copy of a store, at about 90 bytes for every 256 records or 128 KiB.
class RangeSummary {
 public:
  /// From `first` up to but not including `second`.
  using Interval = std::pair<std::string, std::string>;

  /// Of an empty copy. Changes within the `ignored` intervals are copied, but do not count for HasChanged.
  /// Requires: they ascend.
  explicit RangeSummary(std::span<const Interval> ignored = {});
  /// Errors: corrupt.
  static Result<RangeSummary> Decode(std::string_view bytes);
  std::string Encode() const;

  /// Makes an empty summary describe these records.
  Status Describe(const RecordSource& source);
  /// Compares digests, and copies nothing.
  Result<bool> HasChanged(RangeReader& store) const;
  /// Writes what turns the copy into one snapshot of the store, and then describes that. Most of it is read before the
  /// store is frozen, so that the snapshot is brief. `observer` gets each record that is written; it may be null.
  Status CopyChanges(RangeReader& store, ChangeWriter& changes, const RecordSink& observer);

  std::int64_t records() const;

 private:
  enum class Kind : std::uint8_t {
    kOrdinary,
    kFixed,    ///< is never merged with the range before it
    kIgnored,  ///< likewise
  };
  /// It ends where the next begins.
  struct Range {
    std::string from;
    Kind kind = Kind::kOrdinary;
    RangeDigest digest;
    std::int64_t bytes = 0;  ///< of its keys and values
  };
  class Rebuild;

  std::vector<RangeReader::Span> Spans() const;
  Status CopyOnce(RangeReader& store, ChangeWriter& changes, const RecordSink& observer);

  std::vector<Range> ranges_;
  std::int64_t version_ = -1;  ///< no record of the copy has a greater one
};

}  // namespace lakestream
