#include "log/gc/segment_references.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "base/try.h"
#include "format/cleaning_record.h"
#include "log/fields/log_fields.h"
#include "log/gc/object_names.h"

namespace lakestream {
namespace {

/// A log is marked as cleaned before it gets a segment. One that is not has been deleted, or restored to an earlier
/// state.
bool MayHaveSegments(const LogFields& log) {
  const Result<LogStart> start = log.start();
  return !log.fenced() && (!start.ok() || start->cleaned);
}

void KeepReferencedSegments(const ReadAnswer& stored, const std::vector<std::string_view>& keys,
                            std::vector<std::uint64_t>* kept) {
  std::optional<std::set<std::string, std::less<>>> names;
  if (stored) {
    const Result<CleaningRecord> record = DecodeCleaningRecord(stored->value.text(), stored->key);
    const std::vector<std::string> files = record.ok() ? record->AllFiles() : std::vector<std::string>();
    if (record.ok()) names.emplace(files.begin(), files.end());
  }
  for (const std::string_view key : keys) {
    const std::optional<std::uint64_t> reference = ReferenceOf(ObjectRoot::kCompacted, key);
    if (reference && (!names || names->contains(key.substr(key.rfind('/') + 1)))) kept->push_back(*reference);
  }
}

}  // namespace

Task<Result<std::vector<std::uint64_t>>> FindReferencedSegments(MetadataStore& meta, OpContext context,
                                                                std::span<const ObjectInfo> objects) {
  std::map<LogId, std::vector<std::string_view>> logs;
  for (const ObjectInfo& object : objects) {
    if (const std::optional<LogId> log = LogOfSegment(object.key)) logs[*log].push_back(object.key);
  }
  std::vector<LogId> ids;
  for (const auto& entry : logs) ids.push_back(entry.first);
  const LogQuery query(CleaningKey, LogStartKey, WriteFenceKey);
  LS_CO_ASSIGN(const std::vector<LogFields> read, co_await ReadLogFields(meta, context, ids, query));
  std::vector<std::uint64_t> kept;
  for (const LogFields& log : read) {
    const ReadAnswer& cleaning = log.stored(CleaningKey);
    if (cleaning || MayHaveSegments(log)) KeepReferencedSegments(cleaning, logs.at(log.log()), &kept);
  }
  std::ranges::sort(kept);
  co_return kept;
}

}  // namespace lakestream
