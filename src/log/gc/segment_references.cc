#include "log/gc/segment_references.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "base/try.h"
#include "format/cleaning_record.h"
#include "format/log_records.h"
#include "format/log_start_record.h"
#include "log/gc/object_names.h"

namespace lakestream {
namespace {

constexpr std::size_t kCleaningRecordsPerRead = 250;

constexpr std::size_t kReadsPerCleanedLog = 3;

/// A log is marked as cleaned before it gets a segment. One that is not has been deleted, or restored to an earlier
/// state.
bool MayHaveSegments(const ReadAnswer& start, const ReadAnswer& fence) {
  if (fence || !start) return false;
  const Result<LogStart> record = DecodeLogStart(start->value.text(), start->key);
  return !record.ok() || record->cleaned;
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
  std::vector<std::uint64_t> kept;
  for (auto next = logs.begin(); next != logs.end();) {
    auto log = next;
    std::vector<ReadRequest> requests;
    for (; next != logs.end() && requests.size() < kReadsPerCleanedLog * kCleaningRecordsPerRead; ++next) {
      const Partition partition = Partition::OfLog(next->first);
      requests.push_back(ReadRequest{partition, CleaningKey(next->first), KeyComparison::kEqual});
      requests.push_back(ReadRequest{partition, LogStartKey(next->first), KeyComparison::kEqual});
      requests.push_back(ReadRequest{partition, WriteFenceKey(next->first), KeyComparison::kEqual});
    }
    LS_CO_ASSIGN(const std::vector<ReadAnswer> answers, co_await meta.Read(context, std::move(requests)));
    for (std::size_t i = 0; log != next; ++log, i += kReadsPerCleanedLog) {
      if (answers[i] || MayHaveSegments(answers[i + 1], answers[i + 2]))
        KeepReferencedSegments(answers[i], log->second, &kept);
    }
  }
  std::ranges::sort(kept);
  co_return kept;
}

}  // namespace lakestream
