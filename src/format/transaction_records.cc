#include "format/transaction_records.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "codec/hex.h"
#include "format/field_codec.h"

namespace lakestream {
namespace {

constexpr std::size_t kGroupDigestLength = 64;
// Leaves room for sums.
constexpr std::int64_t kMaxTransactionField = std::int64_t{1} << 62;

ProducerEpoch ReadProducerEpoch(FieldReader& in, std::int64_t min) {
  ProducerEpoch pair;
  pair.id = in.Number("producer_id", min);
  pair.epoch = static_cast<std::int16_t>(in.Number("epoch", min, INT16_MAX));
  return pair;
}

JsonValue FieldsOf(const HiddenSerials& hidden) {
  JsonValue list = JsonValue::Array();
  for (const HiddenSerial& one : hidden) {
    JsonValue item = JsonValue::Object();
    item.Add("serial", JsonValue::Int(one.serial)).Add("from", JsonValue::Int(one.from.value()));
    list.Append(std::move(item));
  }
  return list;
}

JsonValue FieldsOf(const Ledger& ledger) {
  JsonValue entries = JsonValue::Array();
  for (const LedgerEntry& entry : ledger.entries) {
    JsonValue serials = JsonValue::Array();
    for (const std::int64_t serial : entry.serials) serials.Append(JsonValue::Int(serial));
    JsonValue item = JsonValue::Object();
    item.Add("transaction", JsonValue::String(entry.transaction.digest))
        .Add("number", JsonValue::Int(entry.transaction.number))
        .Add("producer_id", JsonValue::Int(entry.producer_id))
        .Add("started_ms", JsonValue::Int(entry.started_ms))
        .Add("deadline_ms", JsonValue::Int(entry.deadline_ms))
        .Add("begin", JsonValue::Int(entry.begin.value()))
        .Add("serials", std::move(serials))
        .Add("user", JsonValue::Int(entry.user));
    entries.Append(std::move(item));
  }
  JsonValue fields = JsonValue::Object();
  fields.Add("floor", JsonValue::Int(ledger.floor))
      .Add("paged", JsonValue::Int(ledger.paged))
      .Add("next_serial", JsonValue::Int(ledger.next_serial))
      .Add("hidden", FieldsOf(ledger.hidden))
      .Add("entries", std::move(entries));
  return fields;
}

JsonValue FieldsOf(const HiddenPage& page) {
  JsonValue fields = JsonValue::Object();
  fields.Add("first", JsonValue::Int(page.first))
      .Add("last", JsonValue::Int(page.last))
      .Add("end", JsonValue::Int(page.end.value()))
      .Add("hidden", FieldsOf(page.hidden));
  return fields;
}

JsonValue FieldsOf(const TransactionRecord& record) {
  JsonValue logs = JsonValue::Array();
  for (const LogId log : record.logs) logs.Append(JsonValue::Int(log.value()));
  JsonValue groups = JsonValue::Array();
  for (const std::string& group : record.groups) groups.Append(JsonValue::String(group));
  JsonValue fields = JsonValue::Object();
  fields.AddBytes("transactional_id", record.id)
      .AddBytes("user", record.user)
      .Add("producer_id", JsonValue::Int(record.producer.id))
      .Add("epoch", JsonValue::Int(record.producer.epoch))
      .Add("number", JsonValue::Int(record.number))
      .Add("state", JsonValue::String(record.StateName()))
      .Add("timeout_ms", JsonValue::Int(record.timeout_ms))
      .Add("started_ms", JsonValue::Int(record.started_ms))
      .Add("changed_ms", JsonValue::Int(record.changed_ms))
      .Add("logs", std::move(logs))
      .Add("groups", std::move(groups));
  return fields;
}

JsonValue FieldsOf(const PendingOffsetsRecord& record) {
  JsonValue offsets = JsonValue::Array();
  for (const PendingOffset& one : record.offsets) {
    JsonValue item = JsonValue::Object();
    item.Add("topic_id_hex", JsonValue::String(HexEncode(one.topic)))
        .Add("partition", JsonValue::Int(one.partition))
        .Add("offset", JsonValue::Int(one.offset));
    offsets.Append(std::move(item));
  }
  JsonValue fields = JsonValue::Object();
  fields.AddBytes("group_id", record.group_id)
      .Add("transaction", JsonValue::String(record.transaction.digest))
      .Add("number", JsonValue::Int(record.transaction.number))
      .Add("committed", JsonValue::Bool(record.committed))
      .Add("offsets", std::move(offsets));
  return fields;
}

template <class Record>
Description DescribeDecoded(const Result<Record>& record) {
  return Description{record.ok() ? FieldsOf(*record) : JsonValue::Object(), record.status()};
}

}  // namespace

std::string_view TransactionRecord::StateName() const {
  if (state == TransactionState::kOpen) return "Ongoing";
  if (outcome == TransactionOutcome::kNone) return "Empty";
  const bool commit = outcome == TransactionOutcome::kCommit;
  if (state == TransactionState::kEnding) return commit ? "PrepareCommit" : "PrepareAbort";
  return commit ? "CompleteCommit" : "CompleteAbort";
}

Buffer EncodeTransaction(const TransactionRecord& record) {
  FieldWriter out;
  out.Text(record.id);
  out.Text(record.user);
  out.Text(record.restore);
  for (const ProducerEpoch& pair : {record.producer, record.previous}) {
    out.Number(pair.id);
    out.Number(pair.epoch);
  }
  out.Number(record.retired_id);
  out.Number(record.number);
  out.Number(static_cast<std::int64_t>(record.state));
  out.Number(static_cast<std::int64_t>(record.outcome));
  out.Number(record.timeout_ms);
  out.Number(record.started_ms);
  out.Number(record.changed_ms);
  out.Count(record.logs.size());
  for (const LogId log : record.logs) out.Number(log.value());
  out.Count(record.groups.size());
  for (const std::string& group : record.groups) out.Text(group);
  return out.Finish();
}

Result<TransactionRecord> DecodeTransaction(ByteSpan value, std::string_view key) {
  FieldReader in(value, key);
  TransactionRecord record;
  record.id = in.Text("id");
  record.user = in.Text("user");
  record.restore = in.Text("restore");
  record.producer = ReadProducerEpoch(in, 0);
  record.previous = ReadProducerEpoch(in, -1);
  record.retired_id = in.Number("retired_id", -1);
  record.number = in.Number("number", 0, kMaxTransactionField);
  record.state = static_cast<TransactionState>(in.Number("state", 0, 2));
  const bool ending = record.state == TransactionState::kEnding;
  record.outcome = static_cast<TransactionOutcome>(in.Number("outcome", ending ? 1 : 0, 2));
  record.timeout_ms = static_cast<std::int32_t>(in.Number("timeout_ms", 0, INT32_MAX));
  record.started_ms = in.Number("started_ms", 0, kMaxTransactionField);
  record.changed_ms = in.Number("changed_ms", 0, kMaxTransactionField);
  record.logs.resize(in.Count("logs"));
  for (LogId& log : record.logs) log = LogId(in.Number("log"));
  record.groups.resize(in.Count("groups", kGroupDigestLength));
  for (std::string& group : record.groups) group = in.Digest("group", kGroupDigestLength);
  in.Require(std::ranges::is_sorted(record.logs) && std::ranges::is_sorted(record.groups), "order");
  LS_TRY(in.Finish());
  return record;
}

Buffer EncodePendingOffsets(const PendingOffsetsRecord& record) {
  FieldWriter out;
  out.Text(record.group_id);
  out.Text(record.transaction.digest);
  out.Number(record.transaction.number);
  out.Number(record.committed ? 1 : 0);
  out.Count(record.offsets.size());
  for (const PendingOffset& one : record.offsets) {
    out.Text(AsText(one.topic));
    out.Number(one.partition);
    out.Number(one.offset);
    out.Number(one.leader_epoch);
    out.Number(one.commit_ms);
    out.Text(one.metadata);
  }
  return out.Finish();
}

Result<PendingOffsetsRecord> DecodePendingOffsets(ByteSpan value, std::string_view key) {
  FieldReader in(value, key);
  PendingOffsetsRecord record;
  record.group_id = in.Text("group_id");
  record.transaction.digest = in.Digest("transaction", kTransactionDigestLength);
  record.transaction.number = in.Number("number");
  record.committed = in.Number("committed", 0, 1) == 1;
  record.offsets.resize(in.Count("offsets", sizeof(PendingOffset::topic)));
  for (PendingOffset& one : record.offsets) {
    const std::string topic = in.Text("topic");
    in.Require(topic.size() == one.topic.size(), "topic");
    if (topic.size() == one.topic.size()) std::ranges::copy(AsBytes(topic), one.topic.begin());
    one.partition = static_cast<std::int32_t>(in.Number("partition", 0, INT32_MAX));
    one.offset = in.Number("offset", INT64_MIN);
    one.leader_epoch = static_cast<std::int32_t>(in.Number("leader_epoch", INT32_MIN, INT32_MAX));
    one.commit_ms = in.Number("commit_ms", 0, kMaxTransactionField);
    one.metadata = in.Text("metadata");
  }
  LS_TRY(in.Finish());
  return record;
}

std::optional<Description> DescribeTransactionRecord(std::string_view key, ByteSpan value) {
  if (key.starts_with(kTransactionPrefix)) return DescribeDecoded(DecodeTransaction(value, key));
  if (key.starts_with(kPendingOffsetsPrefix)) return DescribeDecoded(DecodePendingOffsets(value, key));
  if (!key.starts_with("/lakestream/gateway/logs/")) return std::nullopt;
  if (key.ends_with("/ledger")) return DescribeDecoded(DecodeLedger(value, key));
  if (key.find("/hidden-") != std::string_view::npos) return DescribeDecoded(DecodeHiddenPage(value, key));
  return std::nullopt;
}

}  // namespace lakestream
