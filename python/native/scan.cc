#include "scan.h"

#include <algorithm>
#include <utility>

#include "api/topic_access.h"
#include "base/try.h"
#include "bindings/entry_binding.h"
#include "log/reader/silent_shard.h"

namespace lakestream::python {
namespace {

constexpr std::size_t kMaxWidth = 256;
// Resuming within an entry decompresses it again, so Take stops there only if the entry expands to this much.
constexpr std::size_t kMaxTakeBytes = std::size_t{64} << 20;

std::size_t DecodedSize(const kafka::Record& record) {
  constexpr std::size_t kOverhead = 64;
  std::size_t bytes = kOverhead + record.key.value_or("").size() + record.value.value_or("").size();
  for (const kafka::RecordHeader& header : record.headers) {
    bytes += kOverhead + header.key.size() + header.value.value_or("").size();
  }
  return bytes;
}

}  // namespace

Scan::Scan(const OpenStream& stream, bool open, bool skip_trimmed)
    : session_(stream.session),
      storage_(session_->catalog->log_storage()),
      binding_(stream.binding),
      open_(open),
      skip_trimmed_(skip_trimmed) {}

Scan::~Scan() {
  if (fetch_) fetch_->Cancel();
}

void Scan::Add(const ScanRange& range) {
  if (range.next < range.end) ranges_.push_back(range);
}

std::shared_ptr<Scan::Fetch> Scan::StartFetch(std::chrono::milliseconds max_wait) {
  if (fetch_) return fetch_;
  std::vector<LogReadRequest> requests;
  for (const ScanRange& range : ranges_) {
    if (!open_ && requests.size() == width_) break;
    requests.push_back(LogReadRequest{.log = range.log, .offset = range.next, .until = range.end});
  }
  ReadLimits limits;
  if (open_) limits.max_wait = max_wait;
  fetch_ = std::make_shared<Fetch>(ReadTopic(storage_, std::move(requests), limits));
  return fetch_;
}

Status Scan::Advance(ScanRange& range, ReadResult read) {
  const Offset expected = range.next;
  const Offset from = std::max(expected, std::min(read.first_offset, range.end));
  range.next = std::max(from, read.next_offset);
  advanced_ = advanced_ || range.next > expected;
  if (!read.entries.empty()) fetched_.push_back(Fetched{range.partition, from, range.end, std::move(read.entries), 0});
  if (from == expected || skip_trimmed_) return OkStatus();
  return PreconditionFailed("records were trimmed before they could be read")
      .With("offset", expected.value())
      .With("to", from.value());
}

Status Scan::Accept() {
  advanced_ = stalled_ = false;
  LS_ASSIGN(std::vector<Result<ReadResult>> reads, std::exchange(fetch_, nullptr)->Get());
  Status failure;
  bool behind = false;
  for (std::size_t i = 0; i < reads.size(); ++i) {
    ScanRange& range = ranges_[i];
    // A read of one log waits for its shard, so a bounded scan narrows down to that.
    if (IsSilentShard(reads[i].status()) && (open_ || reads.size() > 1)) {
      stalled_ = true;
      continue;
    }
    Status status = reads[i].status();
    if (status.ok()) {
      const Offset end = reads[i]->end_offset;
      status = Advance(range, *std::move(reads[i]));
      behind = behind || range.next < end;
    }
    if (failure.ok()) failure = status.With("partition", range.partition);
  }
  const std::size_t finished = std::erase_if(ranges_, [](const ScanRange& range) { return range.next >= range.end; });
  // Small partitions are read together, and large ones one at a time.
  width_ = finished == reads.size() ? std::min(2 * width_, kMaxWidth) : std::max<std::size_t>(finished, 1);
  LS_TRY(failure);
  if (!open_ && !advanced_ && reads.size() == 1) {
    return PreconditionFailed("the partition ends earlier than it did when the read started")
        .With("partition", ranges_.front().partition)
        .With("offset", ranges_.front().next.value());
  }
  // Earlier partitions are served first, so an open scan rotates them.
  if (open_ && !ranges_.empty()) std::rotate(ranges_.begin(), ranges_.begin() + 1, ranges_.end());
  if (!ranges_.empty() && (!open_ || (behind && advanced_))) StartFetch(std::chrono::milliseconds(0));
  return OkStatus();
}

Status Scan::Take(std::size_t target_bytes, const Visitor& visit) {
  if (fetched_.empty() && fetch_ && fetch_->Ready()) LS_TRY(Accept());
  const EntryBinding& binding = EntryBindingFor(binding_);
  std::size_t bytes = 0;
  while (!fetched_.empty() && bytes < target_bytes) {
    Fetched& part = fetched_.front();
    const LogEntry& entry = part.entries[part.next_entry];
    bool full = false;
    const ItemVisitor walk = [&](const kafka::Record& record) {
      if (record.offset >= part.end.value()) return false;
      visit(part.partition, record);
      part.from = Offset(record.offset + 1);
      bytes += DecodedSize(record);
      full = bytes >= kMaxTakeBytes && binding_ == Binding::kKafka;
      return !full;
    };
    const Status walked = entry.header.end() > part.from ? binding.Walk(entry, part.from, walk) : OkStatus();
    // The records before a damaged one are delivered, and the next call meets the damage again.
    if (!walked.ok()) return bytes > 0 ? OkStatus() : walked.With("partition", part.partition);
    if (!full && ++part.next_entry == part.entries.size()) fetched_.pop_front();
  }
  return OkStatus();
}

}  // namespace lakestream::python
