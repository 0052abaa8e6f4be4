// The changes that turn one copy of a store into a later one (docs/format/backup.md). All calls block.
#pragma once

#include <cstdint>
#include <fstream>
#include <string>
#include <string_view>
#include <vector>

#include "meta/record_ranges.h"

namespace lakestream {

/// A file consists of steps, and the changes of each ascend by key. Errors show in Finish.
class ChangeWriter {
 public:
  explicit ChangeWriter(std::string path);

  /// Removes the records that earlier steps have left in a RangeReader::Span.
  void Clear(std::string_view from, std::string_view to) { Write('C', from, to, 0, 0); }
  void Put(const SnapshotRecord& record) { Write('P', record.key, record.value, record.version, record.created_ms); }
  void EndStep(const RangeReader::State& state) { Write('S', "", "", state.next_version, state.staging ? 1 : 0); }
  /// `note` is for the reader. Errors: resource_exhausted.
  Status Finish(std::string_view note);

  std::int64_t bytes() const { return bytes_; }

 private:
  void Write(char kind, std::string_view first, std::string_view second, std::int64_t a, std::int64_t b);

  const std::string path_;
  std::ofstream file_;
  std::uint32_t crc_ = 0;
  std::int64_t bytes_ = 0;
};

/// Files of changes, to be applied in order.
class ChangeFiles {
 public:
  /// Checks the whole file. Errors: corrupt.
  Status Add(const std::string& path);

  /// Passes the records of `base`, as changed, to the sink. `base` may be null for an empty copy.
  Result<std::int64_t> Apply(const RecordSource& base, const RecordSink& sink) const;

  /// Of the last file.
  const std::string& note() const { return note_; }
  bool staging() const { return state_.staging; }

 private:
  std::vector<std::pair<std::string, std::streamoff>> steps_;
  RangeReader::State state_;
  std::string note_;
};

}  // namespace lakestream
