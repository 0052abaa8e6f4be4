#include <nanobind/stl/optional.h>

#include <algorithm>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pending.h"
#include "record_input.h"
#include "session.h"

namespace lakestream::python {
namespace {

constexpr std::size_t kBatchBytes = 1'000'000;                // below Kafka's default max.message.bytes
constexpr std::size_t kMaxOpenBytes = std::size_t{32} << 20;  // of the unfinished batches of all partitions
constexpr std::size_t kRawBlockBytes = std::size_t{48} << 10;

/// One call of `append` or `append_many`. Each partition gets its own lane, so a failure leaves no gap in it.
/// No method blocks. Used by one thread at a time.
class AppendCall {
 public:
  AppendCall(OpenStream stream, std::optional<int> partition, Compression compression)
      : stream_(std::move(stream)), partition_(partition), compression_(compression) {
    if (partition) Checked(stream_.layout.ResolvePartition(RoutingKey::OfIndex(*partition)));
    if (raw() && compression != Compression::kNone) Check(InvalidArgument("a raw stream has no compression"));
    const auto limit = static_cast<std::size_t>(stream_.session->catalog->max_entry_bytes());
    // A batch has a header, and compression may enlarge it.
    max_record_bytes_ = raw() ? limit : limit - std::min(limit, limit / 100 + 128);
  }

  /// Throws what Add would throw.
  void Validate(const nb::tuple& items) {
    for (const nb::handle item : items) Parse(item.ptr());
  }

  /// Encodes about one batch's worth of items from `index` on, and returns the index of the next.
  std::size_t Add(const nb::tuple& items, std::size_t index, std::int64_t now_ms) {
    for (std::size_t bytes = 0; index < items.size() && bytes < kBatchBytes; ++index) {
      const kafka::Record& record = Parse(PyTuple_GET_ITEM(items.ptr(), static_cast<Py_ssize_t>(index)));
      const std::size_t size = input_.size();
      const int partition = PartitionOf(record);
      bytes += size;
      if (raw()) {
        AddRaw(partition, *record.value);
        raw_sticky_bytes_ += size;
        if (raw_sticky_bytes_ >= kBatchBytes) {
          raw_sticky_bytes_ = 0;
          sticky_.reset();
        }
        continue;
      }
      OpenBatch& batch = open_.try_emplace(partition, compression_).first->second;
      // Sealing may release the GIL, so the record is parsed again by the next call.
      if (batch.bytes > 0 && batch.bytes + size > std::min(kBatchBytes, max_record_bytes_)) {
        Seal(partition, batch);
        return index;
      }
      if (open_bytes_ > kMaxOpenBytes) {
        SealAll();
        return index;
      }
      const std::int64_t timestamp_ms = record.timestamp_ms < 0 ? now_ms : record.timestamp_ms;
      Check(batch.builder.Add(timestamp_ms, record.key, record.value, record.headers));
      batch.bytes += size;
      open_bytes_ += size;
    }
    SealRaw();
    return index;
  }

  void SealAll() {
    for (auto& [partition, batch] : open_) {
      if (batch.bytes > 0) Seal(partition, batch);
    }
    open_.clear();
  }

  /// Appends what is encoded. Returns what to wait for if the write buffer is full. Throws once an append has failed.
  SharedAppend Submit() {
    Unfinished();
    Check(failure_);
    WriteBudget& budget = stream_.session->budget;
    for (; !encoded_.empty(); encoded_.pop_front()) {
      const Encoded& entry = encoded_.front();
      if (SharedAppend blocker = budget.Blocker(entry.payload.size())) return blocker;
      auto lane = lanes_.find(entry.partition);
      if (lane == lanes_.end()) {
        lane = lanes_.emplace(entry.partition, stream_.OpenLog(entry.partition, {.stop_on_failure = true})).first;
      }
      const auto append = std::make_shared<AsyncResult<LogEntryHeader>>(
          entry.batch ? lane->second.Append(*entry.batch) : lane->second.Append(1, entry.payload));
      budget.Add(append, entry.payload.size());
      in_flight_.emplace_back(entry.partition, append);
    }
    return nullptr;
  }

  /// Notes the outcomes that are known, and returns an append that has none yet, if there is one.
  SharedAppend Unfinished() {
    for (; !in_flight_.empty(); in_flight_.pop_front()) {
      const auto& [partition, append] = in_flight_.front();
      if (!append->Ready()) return append;
      Note(partition, append->Get());
    }
    return nullptr;
  }

  void Cancel() {
    for (const auto& [partition, append] : in_flight_) append->Cancel();
  }

  const Status& failure() const { return failure_; }

  /// (partition, start, end) of what is known to be stored.
  nb::list Stored() const {
    nb::list spans;
    for (const auto& [partition, runs] : stored_) {
      for (const auto& [start, end] : runs) spans.append(nb::make_tuple(partition, start.value(), end.value()));
    }
    return spans;
  }

 private:
  struct OpenBatch {
    explicit OpenBatch(Compression compression) : builder(compression) {}
    kafka::RecordBatchBuilder builder;
    std::size_t bytes = 0;
  };
  struct Encoded {
    int partition = 0;
    Buffer payload;
    std::optional<kafka::RecordBatch> batch;
  };

  bool raw() const { return stream_.binding == Binding::kRaw; }

  const kafka::Record& Parse(PyObject* item) {
    const kafka::Record& record = input_.Parse(item);
    if (raw() && (!record.value || record.key || !record.headers.empty() || record.timestamp_ms >= 0)) {
      Check(InvalidArgument("a raw stream stores only values: no key, headers, timestamp or None"));
    }
    if (const std::size_t size = raw() ? record.value->size() : input_.size(); size > max_record_bytes_) {
      Check(
          InvalidArgument("record does not fit max_entry_bytes").With("bytes", size).With("limit", max_record_bytes_));
    }
    return record;
  }

  /// As in Kafka's producer, records without a key fill a batch of one partition, and then one of the next.
  int PartitionOf(const kafka::Record& record) {
    if (partition_) return *partition_;
    if (record.key) return PartitionForKey(*record.key, stream_.layout.log_count());
    if (!sticky_) sticky_ = Checked(stream_.layout.ResolvePartition(RoutingKey::RoundRobin()));
    return *sticky_;
  }

  /// Small values share one allocation, since allocating and freeing each costs more than copying it twice.
  void AddRaw(int partition, std::string_view value) {
    if (raw_values_.size() + value.size() > kRawBlockBytes) SealRaw();
    if (value.size() > kRawBlockBytes) {
      encoded_.push_back(Encoded{partition, Buffer::CopyOf(value), std::nullopt});
      return;
    }
    raw_values_.append(value);
    raw_records_.emplace_back(partition, value.size());
  }

  void SealRaw() {
    if (raw_records_.empty()) return;
    const Buffer block = Buffer::CopyOf(raw_values_);
    std::size_t start = 0;
    for (const auto& [partition, size] : raw_records_) {
      encoded_.push_back(Encoded{partition, block.Slice(start, size), std::nullopt});
      start += size;
    }
    raw_values_.clear();
    raw_records_.clear();
  }

  void Seal(int partition, OpenBatch& batch) {
    std::optional<kafka::RecordBatch> sealed;
    const auto finish = [&] { sealed = Checked(batch.builder.Finish()); };
    if (compression_ == Compression::kNone) {
      finish();
    } else {
      WithoutGil(finish);
    }
    encoded_.push_back(Encoded{partition, sealed->payload(), sealed});
    open_bytes_ -= std::exchange(batch.bytes, 0);
    if (sticky_ == partition) sticky_.reset();
  }

  void Note(int partition, const Result<LogEntryHeader>& outcome) {
    if (!outcome.ok()) {
      const bool in_doubt = outcome.status().code() == StatusCode::kIndeterminate;
      if (failure_.ok() || in_doubt) failure_ = outcome.status().With("partition", partition);
      return;
    }
    std::vector<std::pair<Offset, Offset>>& runs = stored_[partition];
    if (runs.empty() || runs.back().second != outcome->offset) runs.emplace_back(outcome->offset, outcome->offset);
    runs.back().second = outcome->end();
  }

  const OpenStream stream_;
  const std::optional<int> partition_;
  const Compression compression_;
  std::size_t max_record_bytes_ = 0;
  RecordInput input_;
  std::optional<int> sticky_;
  std::size_t raw_sticky_bytes_ = 0;
  std::map<int, OpenBatch> open_;
  std::size_t open_bytes_ = 0;
  std::string raw_values_;
  std::vector<std::pair<int, std::size_t>> raw_records_;  // the partition and size of each in `raw_values_`
  std::deque<Encoded> encoded_;
  std::map<int, Log> lanes_;
  std::deque<std::pair<int, SharedAppend>> in_flight_;
  std::map<int, std::vector<std::pair<Offset, Offset>>> stored_;
  Status failure_;
};

nb::object WatchOrNone(const SharedAppend& append) { return append ? Wrap(Watch(append)) : nb::none(); }

}  // namespace

void BindAppend(nb::module_& module) {
  using Self = Local<AppendCall>;
  nb::class_<Self>(module, "Append")
      .def(
          "__init__",
          [](Self* self, const Local<OpenStream>& stream, std::optional<int> partition, std::uint8_t compression) {
            new (self) Self(new AppendCall(*stream, partition, static_cast<Compression>(compression)));
          },
          nb::arg("stream"), nb::arg("partition").none(), nb::arg("compression"))
      .def("validate", [](const Self& self, const nb::tuple& items) { self->Validate(items); })
      .def("add", [](const Self& self, const nb::tuple& items, std::size_t index,
                     std::int64_t now_ms) { return self->Add(items, index, now_ms); })
      .def("seal", [](const Self& self) { self->SealAll(); })
      .def("submit", [](const Self& self) { return WatchOrNone(self->Submit()); })
      .def("unfinished", [](const Self& self) { return WatchOrNone(self->Unfinished()); })
      .def("cancel", [](const Self& self) { self->Cancel(); })
      .def("check", [](const Self& self) { Check(self->failure()); })
      .def("stored", [](const Self& self) { return self->Stored(); });
}

}  // namespace lakestream::python
