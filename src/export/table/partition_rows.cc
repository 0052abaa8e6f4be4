#include "export/table/partition_rows.h"

#include <arrow/array/array_binary.h>
#include <arrow/array/array_primitive.h>
#include <arrow/record_batch.h>
#include <arrow/util/bit_util.h>

#include <algorithm>
#include <bit>
#include <chrono>
#include <cstring>
#include <utility>

#include "export/decode/time_text.h"

namespace lakestream {
namespace {

constexpr std::size_t kMaxPartitionValueBytes = 256;
constexpr std::int64_t kBytesPerPartitionField = 200;

std::int64_t FloorDivide(std::int64_t value, std::int64_t unit) { return value / unit - (value % unit < 0 ? 1 : 0); }

/// MurmurHash3 for x86, of 32 bits and with seed 0, which Iceberg prescribes for buckets.
std::uint32_t BucketHash(std::string_view bytes) {
  const auto size = static_cast<std::uint32_t>(bytes.size());
  const auto take = [&bytes] {
    std::uint32_t word = 0;
    const std::size_t count = std::min(bytes.size(), sizeof(word));
    if (count > 0) std::memcpy(&word, bytes.data(), count);
    bytes.remove_prefix(count);
    return std::rotl(word * 0xcc9e2d51U, 15) * 0x1b873593U;
  };
  std::uint32_t hash = 0;
  while (bytes.size() >= sizeof(hash)) hash = std::rotl(hash ^ take(), 13) * 5 + 0xe6546b64U;
  hash ^= take() ^ size;
  hash = (hash ^ hash >> 16) * 0x85ebca6bU;
  hash = (hash ^ hash >> 13) * 0xc2b2ae35U;
  return hash ^ hash >> 16;
}

/// Computes one partition field, row by row.
class PartitionCursor {
 public:
  PartitionCursor(const arrow::ArrayDataVector& columns, const std::vector<TableField>& fields, PartitionSource source)
      : source_(source) {
    if (!Locate(columns, fields)) return;
    const arrow::ArrayData& data = *path_.back();
    type_ = data.type->id();
    if (type_ == arrow::Type::TIMESTAMP && source.transform == Transform::kHour) period_ = kMicrosPerDay / 24;
    if (type_ == arrow::Type::TIMESTAMP && source.transform == Transform::kDay) period_ = kMicrosPerDay;
  }

  /// Where the rows from `row` on may first have another value. Most tables need no more than this loop.
  std::int64_t EndOfRun(std::int64_t row, std::int64_t rows) const {
    if (path_.empty()) return rows;
    if (period_ == 0 || path_.size() > 1 || path_[0]->GetNullCount() > 0) return row + 1;
    const auto* const micros = path_[0]->GetValues<std::int64_t>(1);
    const std::int64_t from = FloorDivide(micros[row], period_) * period_;
    const std::int64_t to = from + period_;
    while (row < rows && micros[row] >= from && micros[row] < to) ++row;
    return row;
  }

  /// False if the value is too long.
  bool Read(std::int64_t row, PartitionValue& value) const {
    const auto is_null = [row](const arrow::ArrayData* data) { return data->IsNull(row); };
    if (path_.empty() || std::ranges::any_of(path_, is_null)) {
      value = std::monostate();
      return true;
    }
    const arrow::ArrayData& data = *path_.back();
    if (type_ == arrow::Type::STRING || type_ == arrow::Type::BINARY) {
      const auto* const offsets = data.GetValues<std::int32_t>(1);
      const auto size = static_cast<std::size_t>(offsets[row + 1] - offsets[row]);
      return OfBytes(size == 0 ? "" : std::string_view(data.GetValues<char>(2, offsets[row]), size), value);
    }
    if (type_ == arrow::Type::BOOL) {
      value = std::int64_t{arrow::bit_util::GetBit(data.buffers[1]->data(), data.offset + row) ? 1 : 0};
    } else if (type_ == arrow::Type::INT32 || type_ == arrow::Type::DATE32) {
      value = OfNumber(data.GetValues<std::int32_t>(1)[row]);
    } else {
      value = OfNumber(data.GetValues<std::int64_t>(1)[row]);
    }
    return true;
  }

 private:
  using Transform = PartitionSource::Transform;

  bool Locate(const arrow::ArrayDataVector& columns, const std::vector<TableField>& fields) {
    for (std::size_t i = 0; i < fields.size(); ++i) {
      path_.push_back(columns[i].get());
      if (fields[i].id == source_.field_id) return true;
      if (fields[i].type == "struct" && Locate(columns[i]->child_data, fields[i].children)) return true;
      path_.pop_back();
    }
    return false;
  }

  std::int64_t Bucket(std::string_view bytes) const { return (BucketHash(bytes) & 0x7fffffffU) % source_.width; }

  bool OfBytes(std::string_view bytes, PartitionValue& value) const {
    if (source_.transform == Transform::kBucket) {
      value = Bucket(bytes);
      return true;
    }
    if (source_.transform == Transform::kTruncate) {
      std::size_t end = 0;
      for (std::int64_t units = 0; units < source_.width && end < bytes.size(); ++units) {
        ++end;
        while (type_ == arrow::Type::STRING && end < bytes.size() && (bytes[end] & 0xc0) == 0x80) ++end;
      }
      bytes = bytes.substr(0, end);
    }
    if (bytes.size() > kMaxPartitionValueBytes) return false;
    value = std::string(bytes);
    return true;
  }

  std::int64_t OfNumber(std::int64_t number) const {
    switch (source_.transform) {
      case Transform::kIdentity: return number;
      case Transform::kBucket: return Bucket(std::string_view(reinterpret_cast<const char*>(&number), sizeof(number)));
      case Transform::kTruncate: {
        // Wraps around at the lowest numbers, as Java does.
        const std::int64_t rest = (number % source_.width + source_.width) % source_.width;
        return static_cast<std::int64_t>(static_cast<std::uint64_t>(number) - static_cast<std::uint64_t>(rest));
      }
      case Transform::kHour: return FloorDivide(number, kMicrosPerDay / 24);
      default: break;
    }
    const std::int64_t day = type_ == arrow::Type::DATE32 ? number : FloorDivide(number, kMicrosPerDay);
    if (source_.transform == Transform::kDay) return day;
    const std::chrono::year_month_day date{std::chrono::sys_days(std::chrono::days(day))};
    const std::int64_t years = static_cast<int>(date.year()) - 1970;
    return source_.transform == Transform::kYear ? years : 12 * years + static_cast<unsigned>(date.month()) - 1;
  }

  PartitionSource source_;
  std::vector<const arrow::ArrayData*> path_;  // the structs around the column, and the column
  arrow::Type::type type_ = arrow::Type::NA;
  std::int64_t period_ = 0;  // in microseconds
};

}  // namespace

PartitionedRows SplitByPartition(const RowBlock& block, const std::vector<TableField>& fields,
                                 const std::vector<PartitionSource>& sources) {
  std::vector<PartitionCursor> cursors;
  for (const PartitionSource& source : sources) cursors.emplace_back(block.batch->column_data(), fields, source);
  PartitionedRows split;
  PartitionKey key(sources.size());
  std::vector<std::int64_t> ends(sources.size());
  std::vector<RowRun>* current = nullptr;
  const std::int64_t rows = block.batch->num_rows();
  for (std::int64_t row = 0, end = 0; row < rows; row = end) {
    bool fits = true;
    end = rows;
    for (std::size_t i = 0; i < cursors.size(); ++i) {
      if (ends[i] <= row) {
        fits = cursors[i].Read(row, key[i]) && fits;
        ends[i] = cursors[i].EndOfRun(row, rows);
      }
      end = std::min(end, ends[i]);
    }
    if (fits && (current == nullptr || key != split.last)) {
      const auto [place, added] = split.runs.try_emplace(key);
      if (added) split.bytes += kBytesPerPartitionField * std::ssize(key);
      current = &place->second;
      split.last = key;
    }
    std::vector<RowRun>& runs = fits ? *current : split.unfit;
    if (runs.empty() || runs.back().start + runs.back().rows != row) {
      runs.push_back({row, 0});
      split.bytes += std::int64_t{sizeof(RowRun)};
    }
    runs.back().rows += end - row;
  }
  return split;
}

}  // namespace lakestream
