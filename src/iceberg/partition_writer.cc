#include "iceberg/partition_writer.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "base/try.h"
#include "runtime/wait.h"

namespace lakestream::iceberg {
namespace {

constexpr std::int64_t kMaxPendingBytes = std::int64_t{16} << 20;
// Producers choose the values, and must not get a file for each record.
constexpr std::size_t kMaxPartitionsAtOnce = 128;
constexpr std::size_t kMaxFilesPerCommit = 256;

}  // namespace

PartitionWriter::PartitionWriter(Table& table, std::vector<TableField> fields, std::int64_t spec_id, std::string suffix,
                                 std::int64_t file_bytes)
    : table_(table),
      fields_(std::move(fields)),
      spec_id_(spec_id),
      sources_(SourcesOf(*table.metadata().FindSpec(spec_id))),
      writer_(table, std::move(suffix), file_bytes) {}

Status PartitionWriter::Append(RowBlock block) {
  LS_ASSIGN(block, ToIcebergRows(std::move(block), fields_));
  PartitionedRows split = SplitByPartition(block, fields_, sources_);
  const TablePartition last{spec_id_, split.last};
  if (split.runs.size() == 1 && split.unfit.empty() && writer_.Continues(last)) {
    return writer_.Write(last, std::move(block));
  }
  pending_bytes_ += BlockBytes(block) + split.bytes;
  pending_.push_back({std::move(block), std::move(split)});
  return pending_bytes_ >= kMaxPendingBytes ? WritePending(last.key) : OkStatus();
}

bool PartitionWriter::full() const { return writer_.full() || writer_.file_count() >= kMaxFilesPerCommit; }

Result<std::vector<ManifestEntry>> PartitionWriter::Finish() {
  LS_TRY(WritePending(PartitionKey()));
  LS_TRY(writer_.Close());
  return std::move(writer_.files());
}

std::vector<const PartitionKey*> PartitionWriter::LargestPartitions() const {
  const auto less = [](const PartitionKey* a, const PartitionKey* b) { return *a < *b; };
  std::map<const PartitionKey*, std::int64_t, decltype(less)> rows;
  for (const PendingBlock& block : pending_) {
    for (const auto& [key, runs] : block.split.runs) {
      std::int64_t& count = rows[&key];
      for (const RowRun& run : runs) count += run.rows;
    }
  }
  std::vector<std::pair<const PartitionKey*, std::int64_t>> sorted(rows.rbegin(), rows.rend());
  std::ranges::stable_sort(sorted, std::greater<>(), [](const auto& each) { return each.second; });
  sorted.resize(std::min(sorted.size(), kMaxPartitionsAtOnce));
  std::vector<const PartitionKey*> keys;
  for (const auto& [key, count] : sorted) keys.push_back(key);
  return keys;
}

Status PartitionWriter::WriteRuns(const TablePartition& partition, const RowBlock& block,
                                  const std::vector<RowRun>& runs) {
  LS_ASSIGN(RowBlock rows, TakeRows(block, runs));
  return writer_.Write(partition, std::move(rows));
}

Status PartitionWriter::WriteRest(const std::set<TablePartition>& own) {
  std::optional<TablePartition> rest;
  for (const PendingBlock& block : pending_) {
    std::vector<RowRun> runs = block.split.unfit;
    for (const auto& [key, more] : block.split.runs) {
      if (!own.contains({spec_id_, key})) runs.insert(runs.end(), more.begin(), more.end());
    }
    if (runs.empty()) continue;
    std::ranges::sort(runs, {}, &RowRun::start);
    if (!rest) {
      LS_ASSIGN(rest.emplace().spec_id, Wait(table_.PrepareSpec(Partitioning(), /*make_default=*/false)));
    }
    LS_TRY(WriteRuns(*rest, block.rows, runs));
  }
  return OkStatus();
}

Status PartitionWriter::WritePending(const PartitionKey& latest) {
  std::set<TablePartition> own;
  for (const PartitionKey* const key : LargestPartitions()) own.insert({spec_id_, *key});
  LS_TRY(WriteRest(own));
  std::vector<TablePartition> order(own.begin(), own.end());
  std::ranges::stable_partition(order, [&](const TablePartition& each) { return each.key != latest; });
  std::ranges::stable_partition(order, [&](const TablePartition& each) { return writer_.Continues(each); });
  for (const TablePartition& partition : order) {
    for (const PendingBlock& block : pending_) {
      const auto runs = block.split.runs.find(partition.key);
      if (runs != block.split.runs.end()) LS_TRY(WriteRuns(partition, block.rows, runs->second));
    }
  }
  pending_.clear();
  pending_bytes_ = 0;
  return OkStatus();
}

}  // namespace lakestream::iceberg
