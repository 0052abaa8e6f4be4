#include "meta/record_ranges.h"

#include <algorithm>

#include "base/try.h"
#include "codec/byte_reader.h"
#include "codec/byte_writer.h"
#include "codec/crc32c.h"
#include "meta/change_file.h"
#include "meta/metadata_store.h"

namespace lakestream {
namespace {

constexpr std::int64_t kRecordsPerRange = 256;
constexpr std::int64_t kBytesPerRange = std::int64_t{128} << 10;
constexpr std::string_view kSummaryMagic = "LSR1";

}  // namespace

/// Builds the next ranges while the records arrive in key order.
class RangeSummary::Rebuild {
 public:
  /// A range that is not `replaced` keeps its records and only gains some. `changes` may be null.
  Rebuild(const std::vector<Range>& before, std::vector<bool> replaced, ChangeWriter* changes)
      : before_(before), replaced_(std::move(replaced)), changes_(changes) {}

  void Add(const SnapshotRecord& record) {
    while (next_ < before_.size() && !MetadataKeyLess(record.key, before_[next_].from)) Open();
    const std::int64_t bytes = std::ssize(record.key) + std::ssize(record.value);
    const std::int64_t records = after_.back().digest.records;
    const bool full = records == kRecordsPerRange || (records > 0 && after_.back().bytes + bytes > kBytesPerRange);
    if (replaced_[next_ - 1] && full) {
      const Kind kind = after_.back().kind == Kind::kIgnored ? Kind::kIgnored : Kind::kOrdinary;
      after_.push_back(Range{std::string(record.key), kind, RangeDigest()});
    }
    after_.back().digest.Add(record.version);
    after_.back().bytes += bytes;
    if (changes_ != nullptr) changes_->Put(record);
  }

  std::vector<Range> Finish() {
    while (next_ < before_.size()) Open();
    std::vector<Range> merged;
    for (Range& range : after_) {
      const bool joins = !merged.empty() && range.kind != Kind::kFixed &&
                         (range.kind == Kind::kIgnored) == (merged.back().kind == Kind::kIgnored) &&
                         merged.back().digest.records + range.digest.records <= kRecordsPerRange / 2 &&
                         merged.back().bytes + range.bytes <= kBytesPerRange / 2;
      if (!joins) {
        merged.push_back(std::move(range));
        continue;
      }
      merged.back().digest.records += range.digest.records;
      merged.back().digest.sum += range.digest.sum;
      merged.back().bytes += range.bytes;
    }
    return merged;
  }

 private:
  void Open() {
    after_.push_back(before_[next_]);
    const bool replaced = replaced_[next_++];
    if (!replaced) return;
    after_.back().digest = RangeDigest();
    after_.back().bytes = 0;
    if (changes_ != nullptr) changes_->Clear(after_.back().from, next_ < before_.size() ? before_[next_].from : "");
  }

  const std::vector<Range>& before_;
  const std::vector<bool> replaced_;
  ChangeWriter* const changes_;
  std::size_t next_ = 0;
  std::vector<Range> after_;
};

RangeSummary::RangeSummary(std::span<const Interval> ignored) : ranges_(1) {
  for (const auto& [from, to] : ignored) {
    ranges_.push_back(Range{from, Kind::kIgnored, RangeDigest()});
    ranges_.push_back(Range{to, Kind::kFixed, RangeDigest()});
  }
}

std::int64_t RangeSummary::records() const {
  std::int64_t records = 0;
  for (const Range& range : ranges_) records += range.digest.records;
  return records;
}

std::vector<RangeReader::Span> RangeSummary::Spans() const {
  std::vector<RangeReader::Span> spans(ranges_.size());
  for (std::size_t i = 0; i < ranges_.size(); ++i) {
    spans[i].from = ranges_[i].from;
    if (i > 0) spans[i - 1].to = ranges_[i].from;
  }
  return spans;
}

Status RangeSummary::Describe(const RecordSource& source) {
  Rebuild rebuild(ranges_, std::vector<bool>(ranges_.size(), true), nullptr);
  const RecordSink add = [&rebuild](const SnapshotRecord& record) {
    rebuild.Add(record);
    return OkStatus();
  };
  LS_ASSIGN(const std::int64_t next_version, source(add));
  ranges_ = rebuild.Finish();
  version_ = next_version - 1;
  return OkStatus();
}

Result<bool> RangeSummary::HasChanged(RangeReader& store) const {
  LS_ASSIGN(const std::vector<RangeReader::Counts> counts, store.Count(Spans(), version_));
  for (std::size_t i = 0; i < ranges_.size(); ++i) {
    if (ranges_[i].kind != Kind::kIgnored && (counts[i].newer > 0 || counts[i].older != ranges_[i].digest)) return true;
  }
  return false;
}

Status RangeSummary::CopyOnce(RangeReader& store, ChangeWriter& changes, const RecordSink& observer) {
  LS_ASSIGN(const RangeReader::State state, store.ReadState());
  const std::vector<RangeReader::Span> spans = Spans();
  std::vector<bool> replaced(ranges_.size(), true);
  std::vector<RangeReader::Span> wanted = spans;
  if (version_ >= 0) {
    LS_ASSIGN(const std::vector<RangeReader::Counts> counts, store.Count(spans, version_));
    wanted.clear();
    for (std::size_t i = 0; i < ranges_.size(); ++i) {
      // The older records differ after an update, a deletion, or a commit that was overtaken by later versions.
      replaced[i] =
          counts[i].older != ranges_[i].digest || counts[i].older.records + counts[i].newer > 2 * kRecordsPerRange;
      if (replaced[i] || counts[i].newer > 0)
        wanted.push_back({spans[i].from, spans[i].to, replaced[i] ? -1 : version_});
    }
  }
  Rebuild rebuild(ranges_, std::move(replaced), &changes);
  const RecordSink add = [&](const SnapshotRecord& record) {
    rebuild.Add(record);
    return observer ? observer(record) : OkStatus();
  };
  LS_TRY(store.Read(wanted, state.next_version - 1, add));
  ranges_ = rebuild.Finish();
  version_ = state.next_version - 1;
  changes.EndStep(state);
  return OkStatus();
}

Status RangeSummary::CopyChanges(RangeReader& store, ChangeWriter& changes, const RecordSink& observer) {
  if (!store.frozen()) LS_TRY(CopyOnce(store, changes, observer));
  LS_TRY(store.Freeze());
  return CopyOnce(store, changes, observer);
}

std::string RangeSummary::Encode() const {
  std::string bytes(kSummaryMagic);
  AppendInt64(bytes, version_);
  for (const Range& range : ranges_) {
    AppendInt32(bytes, static_cast<std::int32_t>(range.kind));
    AppendInt64(bytes, range.digest.records);
    AppendInt64(bytes, range.digest.sum);
    AppendInt64(bytes, range.bytes);
    AppendInt32(bytes, static_cast<std::int32_t>(range.from.size()));
    bytes += range.from;
  }
  AppendInt32(bytes, static_cast<std::int32_t>(Crc32c(AsBytes(bytes))));
  return bytes;
}

Result<RangeSummary> RangeSummary::Decode(std::string_view bytes) {
  const Status damaged = Corrupt("the summary of a backup is damaged or was written by a later release");
  if (!bytes.starts_with(kSummaryMagic) || bytes.size() < kSummaryMagic.size() + 4) return damaged;
  const std::string_view body = bytes.substr(0, bytes.size() - 4);
  std::string checksum;
  AppendInt32(checksum, static_cast<std::int32_t>(Crc32c(AsBytes(body))));
  if (!bytes.ends_with(checksum)) return damaged;
  ByteReader in(AsBytes(body.substr(kSummaryMagic.size())), "summary");
  RangeSummary summary;
  summary.ranges_.clear();
  LS_ASSIGN(summary.version_, in.ReadInt64("version"));
  while (in.remaining() > 0) {
    Range range;
    LS_ASSIGN(const std::int32_t kind, in.ReadInt32("kind"));
    range.kind = static_cast<Kind>(kind);
    LS_ASSIGN(range.digest.records, in.ReadInt64("records"));
    LS_ASSIGN(range.digest.sum, in.ReadInt64("sum"));
    LS_ASSIGN(range.bytes, in.ReadInt64("bytes"));
    LS_ASSIGN(const std::int32_t size, in.ReadInt32("size"));
    LS_ASSIGN(const ByteSpan from, in.ReadBytes(static_cast<std::uint32_t>(size), "from"));
    range.from = AsText(from);
    summary.ranges_.push_back(std::move(range));
  }
  if (summary.ranges_.empty() || !summary.ranges_.front().from.empty()) return damaged;
  return summary;
}

}  // namespace lakestream
