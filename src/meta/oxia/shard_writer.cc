#include "meta/oxia/shard_writer.h"

#include <algorithm>

#include "base/logging.h"
#include "runtime/backoff.h"

namespace lakestream::oxia {
namespace {

constexpr std::size_t kMaxBatchWrites = 256;
constexpr std::size_t kMaxBatchBytes = std::size_t{1} << 20;
constexpr std::size_t kMaxBatchesInFlight = 4;
// Fewer writes wait for the response in flight. That batches them, and leaves fewer in doubt if the stream fails.
constexpr std::size_t kMinPipelinedWrites = 32;

// Oxia serves reads without checking that it still leads, and can elect a successor at any moment. So a commit allows
// reads for this long, and a new stream stays idle for longer, with a margin for clock rates.
constexpr Duration kReadLease = std::chrono::milliseconds(20);
constexpr Duration kNewStreamDelay = kReadLease + kReadLease / 20;

// After this long without a response, the stream is dropped if the directory has another leader.
constexpr Duration kStallTime = std::chrono::seconds(1);
// An admitted write must not wait in gRPC's buffers for longer. With TCP_USER_TIMEOUT, it arrives within 5 s or never.
constexpr Duration kMaxSendTime = std::chrono::seconds(2);
// A running server is assumed to process what it has received within this time. It is twice the default settle_time.
constexpr Duration kDoubtTime = std::chrono::minutes(2);
constexpr Backoff kConnectBackoff{std::chrono::milliseconds(10), std::chrono::milliseconds(200)};

Status UnknownOutcome(const Status& why) {
  return Indeterminate("Oxia did not confirm a write, which may have been applied").With("why", why.ToString());
}

}  // namespace

void WriteGroup::Complete(std::size_t index, Result<WriteResult> result) {
  WriteOp& op = ops[index];
  if (op.result) return;
  op.result = std::move(result);
  op.encoded = std::string();
  if (++completed == ops.size()) done.Set();
}

void WriteGroup::Abandon(const Status& why) {
  for (std::size_t i = 0; i < ops.size(); ++i) Complete(i, ops[i].sent ? UnknownOutcome(why) : why);
}

ShardWriter::ShardWriter(Runtime& runtime, GrpcTransport& transport, ShardDirectory& directory,
                         const OxiaOptions& options, ShardId shard)
    : runtime_(runtime),
      transport_(transport),
      directory_(directory),
      options_(options),
      shard_(shard),
      witness_(runtime, shard),
      last_error_(Unavailable("Oxia shard has no leader").With("shard", shard)) {}

void ShardWriter::Submit(const std::shared_ptr<WriteGroup>& group) {
  for (std::size_t i = 0; i < group->ops.size(); ++i) {
    queue_.push_back(Entry{group, i});
    if (group->ops[i].kind == WriteKind::kNoop) continue;
    ++queued_writes_;
    writer_ = writer_ || !group->probe;
  }
  Ping();
}

void ShardWriter::Ping() {
  if (!std::exchange(active_, true)) down_since_ = runtime_.Now();
  ping_ = true;
  if (!stream_) Connect();
  Pump();
}

void ShardWriter::OnLeaderChange() {
  if (active_) Ping();
}

void ShardWriter::Connect() {
  if (runtime_.Now() < retry_at_) return;
  server_ = directory_.Leader(shard_);
  if (server_.empty()) {
    last_error_ = Unavailable("Oxia shard has no leader").With("shard", shard_);
    return directory_.Suspect();
  }
  CallSpec spec;
  spec.address = server_;
  spec.method = kWriteStreamMethod;
  spec.metadata = {{"namespace", options_.name_space}, {"shard-id", std::to_string(shard_)}};
  spec.request = EncodeShard(shard_);
  spec.streaming = true;
  spec.on_sent = [this] {
    sending_ = false;
    Pump();
  };
  spec.on_message = [this](const std::string& message) { OnResponse(message); };
  spec.on_end = [this](const GrpcStatus& status) { OnEnd(status); };
  MarkSent(Batch());
  stream_ = transport_.Start(std::move(spec));
}

void ShardWriter::MarkSent(Batch batch) {
  batch.sent_at = runtime_.Now();
  batch.sent_at_boot = runtime_.clock.Boot();
  in_flight_.push_back(std::move(batch));
  sending_ = true;
  ping_ = false;
}

void ShardWriter::Pump() {
  if (!confirmed_at_ || sending_ || in_flight_.size() >= kMaxBatchesInFlight || witness_.holds_writes()) return;
  const bool idle = queue_.empty() && !ping_ && !witness_.has_note();
  if (in_flight_.empty() ? idle : queued_writes_ < kMinPipelinedWrites) return;
  if (runtime_.clock.Boot() < usable_at_) return;
  std::string request = EncodeShard(shard_);
  MarkSent(TakeBatch(request));
  stream_.Send(request);
}

// Oxia applies a request's puts before its deletes. That reorders only writes of concurrent calls.
ShardWriter::Batch ShardWriter::TakeBatch(std::string& request) {
  Batch batch;
  batch.witness = witness_.Append(request, writer_ && queued_writes_ > 0);
  if (witness_.holds_writes()) return batch;
  for (; !queue_.empty() && batch.writes < kMaxBatchWrites && request.size() < kMaxBatchBytes; queue_.pop_front()) {
    Entry& entry = queue_.front();
    WriteOp& op = entry.op();
    if (op.kind != WriteKind::kNoop) --queued_writes_;
    if (op.result) continue;
    if (Status admitted = op.admit != nullptr && *op.admit ? (*op.admit)() : OkStatus(); !admitted.ok()) {
      entry.group->Complete(entry.index, std::move(admitted));
      continue;
    }
    AppendWrite(request, op.kind, op.encoded);
    op.sent = true;
    if (op.kind != WriteKind::kNoop) ++batch.writes;
    batch.entries.push_back(std::move(entry));
  }
  return batch;
}

void ShardWriter::OnResponse(std::string_view message) {
  Result<WriteResults> results = DecodeWriteResponse(message);
  bool matches = results.ok() && !in_flight_.empty() && !witness_read_;
  for (const WriteKind kind : {WriteKind::kPut, WriteKind::kDelete, WriteKind::kDeleteRange}) {
    const auto has_kind = [kind](const Entry& entry) { return entry.op().kind == kind; };
    const int own = matches && kind == WriteKind::kPut && in_flight_.front().witness != Witness::Put::kNone ? 1 : 0;
    matches = matches && std::cmp_equal(results->of[static_cast<int>(kind)].size(),
                                        std::ranges::count_if(in_flight_.front().entries, has_kind) + own);
  }
  if (!matches) return DropStream(Unavailable("Oxia sent a malformed write response").With("server", server_), false);
  confirmed_at_ ? OnCommit(*std::move(results)) : ReadWitness();
}

// The stream's first request stays in flight meanwhile, so Supervise bounds this read too.
void ShardWriter::ReadWitness() {
  CallSpec spec;
  spec.address = server_;
  spec.method = kReadMethod;
  spec.request = witness_.ReadRequest();
  // Concatenated messages are one message with the records of all.
  spec.on_message = [this](const std::string& message) { witness_reply_ += message; };
  spec.on_end = [this](const GrpcStatus& status) { status.code == 0 ? OnWitness() : OnEnd(status); };
  witness_reply_.clear();
  witness_read_ = transport_.Start(std::move(spec));
}

void ShardWriter::OnWitness() {
  witness_read_.Reset();
  std::vector<MaybeRecord> records;
  if (const Status decoded = DecodeRecords(witness_reply_, records); !decoded.ok()) return DropStream(decoded, false);
  const Status before = std::exchange(divergence_, witness_.Check(records, server_));
  if (divergence_.ok()) return OnCommit(WriteResults());
  // A process that is starting reports the error itself.
  if (!confirmed_leader_.empty() && before.message() != divergence_.message()) {
    LogMessage(LogLevel::kError, divergence_.With("shard", shard_).message());
  }
  // Not corrupt: callers take that for one damaged record, and some go on without it.
  DropStream(divergence_.As(StatusCode::kUnavailable), false);
}

void ShardWriter::OnCommit(WriteResults results) {
  const Batch batch = std::move(in_flight_.front());
  in_flight_.pop_front();
  if (!confirmed_at_) {
    if (!confirmed_leader_.empty() && confirmed_leader_ != server_) {
      LogMessage(LogLevel::kInfo, "Oxia shard has a new leader shard=" + std::to_string(shard_) + " leader=" + server_);
    }
    confirmed_leader_ = server_;
    usable_at_ = runtime_.clock.Boot() + kNewStreamDelay;
    transport_.TickWithin(kNewStreamDelay);
    failures_ = 0;
    SettleDoubtsOfOtherServers();
    for (auto& [server, until] : doubts_) until = std::min(until, runtime_.Now() + kDoubtTime);
  }
  confirmed_at_ = batch.sent_at_boot;
  std::size_t next[4] = {};
  constexpr int kPuts = static_cast<int>(WriteKind::kPut);
  if (batch.witness != Witness::Put::kNone) next[kPuts] = 1;
  if (batch.witness == Witness::Put::kMark) witness_.OnMarkStored(results.of[kPuts].front(), server_);
  for (const Entry& entry : batch.entries) {
    const int kind = static_cast<int>(entry.op().kind);
    entry.group->Complete(entry.index, kind == 0 ? WriteResult() : std::move(results.of[kind][next[kind]++]));
  }
  Pump();
}

void ShardWriter::SettleDoubtsOfOtherServers() {
  const auto of_other = [this](const auto& doubt) { return !doubt.first.empty() && doubt.first != server_; };
  if (directory_.addresses_identify_servers()) {
    std::erase_if(doubts_, of_other);
  } else if (std::ranges::any_of(doubts_, of_other)) {
    // So far each server has named only itself. In a cluster, the next one that is asked names another.
    directory_.Suspect();
  }
}

void ShardWriter::OnEnd(const GrpcStatus& status) {
  const RpcError error = ClassifyRpcError(status, server_);
  DropStream(error.status, error.from_oxia);
  if (!error.retryable()) FailQueued(last_error_);
  directory_.ReportError(shard_, error);
}

void ShardWriter::DropStream(const Status& why, bool head_consumed) {
  const MonotonicTime now = runtime_.Now();
  last_error_ = why.With("shard", shard_);
  stream_.Reset();
  witness_read_.Reset();
  witness_.Reset();
  if (confirmed_at_) down_since_ = in_flight_.empty() ? now : in_flight_.front().sent_at;
  confirmed_at_.reset();
  retry_at_ = now + kConnectBackoff.Delay(runtime_.random, std::min(failures_++, 10));
  bool lost_writes = false;
  for (const Batch& batch : std::exchange(in_flight_, {})) {
    const bool consumed = std::exchange(head_consumed, false);
    if (batch.writes > 0 && !consumed) doubts_[server_] = MonotonicTime::max();
    lost_writes = lost_writes || batch.writes > 0;
    for (const Entry& entry : batch.entries) entry.group->Complete(entry.index, UnknownOutcome(last_error_));
  }
  // The rest of a group must not overtake its lost writes.
  if (lost_writes) FailQueued(last_error_.As(StatusCode::kUnavailable));
}

void ShardWriter::FailQueued(const Status& why) {
  queued_writes_ = 0;
  for (const Entry& entry : std::exchange(queue_, {})) entry.group->Complete(entry.index, why);
}

void ShardWriter::Tick() {
  const MonotonicTime now = runtime_.Now();
  std::erase_if(doubts_, [now](const auto& doubt) { return now > doubt.second; });
  if (!active_) return;
  if (confirmed_at_) {
    SettleDoubtsOfOtherServers();
    if (const Duration wait = usable_at_ - runtime_.clock.Boot(); wait > Duration::zero()) transport_.TickWithin(wait);
    Pump();
  }
  if (stream_) Supervise(now);
  if (!stream_) Connect();
  if (IsDown()) FailQueued(last_error_);
}

void ShardWriter::Supervise(MonotonicTime now) {
  const std::string& candidate = directory_.Leader(shard_);
  const bool challenged = !candidate.empty() && candidate != server_;
  if (in_flight_.empty()) return;
  const Duration waited = now - in_flight_.front().sent_at;
  if (waited < kStallTime) return;
  const Status silent =
      Unavailable("Oxia leader does not commit writes; it may have lost its quorum").With("server", server_);
  last_error_ = silent.With("shard", shard_);
  directory_.Suspect();
  const bool send_blocked = sending_ && in_flight_.back().writes > 0 && now - in_flight_.back().sent_at > kMaxSendTime;
  if (challenged || send_blocked || waited > options_.request_timeout) DropStream(silent, false);
}

void ShardWriter::Close(const Status& why) {
  DropStream(why, false);
  FailQueued(why);
  active_ = false;
}

void ShardWriter::InheritDoubts(const ShardWriter& parent) {
  // No change of this shard's leader settles them, hence the empty name.
  if (parent.HasDoubts()) doubts_[""] = runtime_.Now() + kDoubtTime;
}

bool ShardWriter::HasReadLease(BootTime called_at) const {
  return confirmed_at_ && *confirmed_at_ >= usable_at_ && called_at - *confirmed_at_ <= kReadLease;
}

bool ShardWriter::IsDown() const {
  if (!divergence_.ok()) return true;
  if (!active_ || (confirmed_at_ && in_flight_.empty())) return false;
  return runtime_.Now() - (confirmed_at_ ? in_flight_.front().sent_at : down_since_) > options_.failover_timeout;
}

}  // namespace lakestream::oxia
