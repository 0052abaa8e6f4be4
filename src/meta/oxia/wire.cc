#include "meta/oxia/wire.h"

#include <charconv>

#include "base/try.h"
#include "codec/proto_wire.h"

namespace lakestream::oxia {
namespace {

struct Field {
  std::uint32_t number = 0;
  std::uint64_t integer = 0;  ///< of a varint or fixed-width field
  std::string_view bytes;

  std::int64_t int64() const { return static_cast<std::int64_t>(integer); }
};

/// Iterates over the fields of a message. An error ends the iteration and is stored in `error`, which nested readers
/// share.
class Fields {
 public:
  Fields(std::string_view message, Status& error)
      : message_(message), reader_(AsBytes(message), "Oxia response"), error_(error) {}

  bool Next(Field& field) {
    if (reader_.done() || !error_.ok()) return false;
    const Result<WireField> read = ReadWireField(reader_);
    if (!read.ok()) {
      error_ = Unavailable("Oxia sent a malformed response").With("why", read.status().message());
      return false;
    }
    field = Field{read->number, read->varint, AsText(read->bytes)};
    const std::size_t width = read->type == WireType::kFixed64 ? 8 : read->type == WireType::kFixed32 ? 4 : 0;
    for (std::size_t i = 1; i <= width; ++i) {
      field.integer = (field.integer << 8) | static_cast<std::uint8_t>(message_[reader_.offset() - i]);
    }
    return true;
  }

 private:
  std::string_view message_;
  ByteReader reader_;
  Status& error_;
};

/// The last field with this number, or an empty one.
Field FindField(std::string_view message, std::uint32_t number, Status& error) {
  Field found;
  Fields fields(message, error);
  for (Field field; fields.Next(field);) {
    if (field.number == number) found = field;
  }
  return found;
}

void ReadVersion(std::string_view message, Record& record, Status& error) {
  std::string_view identity;
  record.version = 0;  // a zero is not encoded
  Fields fields(message, error);
  for (Field field; fields.Next(field);) {
    if (field.number == 1) record.version = field.int64();
    if (field.number == 3) record.created_ms = field.int64();
    if (field.number == 5) record.owner = field.int64();
    if (field.number == 6) identity = field.bytes;
  }
  record.ephemeral = record.owner.has_value();
  if (record.ephemeral) record.session = identity;
}

Assignment ReadAssignment(std::string_view message, Status& error) {
  Assignment assignment;
  assignment.shard = FindField(message, 1, error).int64();
  assignment.leader = FindField(message, 2, error).bytes;
  const std::string_view range = FindField(message, 3, error).bytes;
  assignment.min_hash = static_cast<std::uint32_t>(FindField(range, 1, error).integer);
  assignment.max_hash = static_cast<std::uint32_t>(FindField(range, 2, error).integer);
  return assignment;
}

void AppendGetRequest(std::string& request, std::string_view key, bool with_value, int comparison) {
  std::string get;
  AppendBytesField(get, 1, key);
  if (with_value) AppendVarintField(get, 2, 1);
  if (comparison != 0) AppendVarintField(get, 3, comparison);
  AppendBytesField(request, 2, get);
}

void ReadErrorInfo(std::string_view message, ErrorDetails& details, Status& error) {
  if (FindField(message, 2, error).bytes != "oxia.io") return;
  Fields fields(message, error);
  for (Field field; fields.Next(field);) {
    if (field.number == 1) details.reason = field.bytes;
    if (field.number != 3) continue;
    const std::string_view key = FindField(field.bytes, 1, error).bytes;
    const std::string_view value = FindField(field.bytes, 2, error).bytes;
    ShardId shard = 0;
    if (key == "shard" && std::from_chars(value.begin(), value.end(), shard).ec == std::errc()) {
      details.hinted_shard = shard;
    }
    if (key == "leader") details.hinted_leader = value;
  }
}

}  // namespace

std::string EncodeShard(ShardId shard) {
  std::string message;
  AppendVarintField(message, 1, shard);
  return message;
}

std::string EncodeAssignmentsRequest(std::string_view name_space) {
  std::string message;
  AppendBytesField(message, 1, name_space);
  return message;
}

std::string EncodePut(const PutFields& put) {
  std::string message;
  message.reserve(put.key.size() + put.value.size() + put.partition.size() + put.identity.size() + 48);
  AppendBytesField(message, 1, put.key);
  AppendBytesField(message, 2, put.value);
  if (put.expected_version) AppendVarintField(message, 3, *put.expected_version);
  if (put.session) {
    AppendVarintField(message, 4, *put.session);
    AppendBytesField(message, 5, put.identity);
  }
  AppendBytesField(message, 6, put.partition);
  if (put.first_delta > 0) {
    std::string packed;
    AppendVarint(packed, static_cast<std::uint64_t>(put.first_delta));
    AppendVarint(packed, static_cast<std::uint64_t>(put.second_delta));
    AppendBytesField(message, 7, packed);
  }
  return message;
}

std::string EncodeDelete(std::optional<std::string_view> partition, std::string_view key,
                         std::optional<std::int64_t> version) {
  std::string message;
  AppendBytesField(message, 1, key);
  if (version) AppendVarintField(message, 2, *version);
  if (partition) AppendBytesField(message, 3, *partition);
  return message;
}

std::string EncodeDeleteRange(std::string_view from, std::string_view to) {
  std::string message;
  AppendBytesField(message, 1, from);
  AppendBytesField(message, 2, to);
  return message;
}

void AppendWrite(std::string& request, WriteKind kind, std::string_view operation) {
  // Field 1 of the request is the shard, so operations are numbered one higher than their results.
  if (kind != WriteKind::kNoop) AppendBytesField(request, static_cast<std::uint32_t>(kind) + 1, operation);
}

void AppendGet(std::string& request, std::string_view key, KeyComparison comparison) {
  switch (comparison) {
    case KeyComparison::kEqual: return AppendGetRequest(request, key, true, 0);
    case KeyComparison::kFloor: return AppendGetRequest(request, key, true, 1);
    case KeyComparison::kCeiling: return AppendGetRequest(request, key, true, 2);
    case KeyComparison::kHigher: return AppendGetRequest(request, key, true, 4);
  }
}

void AppendGetVersion(std::string& request, std::string_view key) { AppendGetRequest(request, key, false, 0); }

void AppendGetLower(std::string& request, std::string_view key) { AppendGetRequest(request, key, false, 3); }

std::string EncodeRangeRequest(ShardId shard, std::string_view from, std::string_view to) {
  std::string message = EncodeShard(shard);
  AppendBytesField(message, 2, from);
  AppendBytesField(message, 3, to);
  return message;
}

std::string EncodeCreateSession(ShardId shard, Duration timeout, std::string_view identity) {
  std::string message = EncodeShard(shard);
  AppendVarintField(message, 2, ToMillis(timeout));
  AppendBytesField(message, 3, identity);
  return message;
}

std::string EncodeSessionReference(ShardId shard, std::int64_t session) {
  std::string message = EncodeShard(shard);
  AppendVarintField(message, 2, session);
  return message;
}

Result<std::vector<Assignment>> DecodeAssignments(std::string_view message, std::string_view name_space) {
  constexpr std::uint64_t kXxhash3 = 1;
  Status error;
  std::vector<Assignment> assignments;
  Fields namespaces(message, error);
  for (Field entry; namespaces.Next(entry);) {
    if (entry.number != 1 || FindField(entry.bytes, 1, error).bytes != name_space) continue;
    const std::string_view shards = FindField(entry.bytes, 2, error).bytes;
    Fields fields(shards, error);
    for (Field field; fields.Next(field);) {
      if (field.number == 1) assignments.push_back(ReadAssignment(field.bytes, error));
    }
    const std::uint64_t router = FindField(shards, 2, error).integer;
    if (error.ok() && router != kXxhash3) return Unimplemented("unknown Oxia shard key router").With("router", router);
  }
  LS_TRY(error);
  return assignments;
}

Result<WriteResults> DecodeWriteResponse(std::string_view message) {
  Status error;
  WriteResults results;
  Fields operations(message, error);
  for (Field operation; operations.Next(operation);) {
    if (operation.number > 3) continue;
    WriteResult& result = results.of[operation.number].emplace_back();
    Record version;
    version.version = kVersionAbsent;
    Fields fields(operation.bytes, error);
    for (Field field; fields.Next(field);) {
      if (field.number == 1) result.status = static_cast<OpStatus>(field.integer);
      if (field.number == 2) ReadVersion(field.bytes, version, error);
      if (field.number == 3) result.key = field.bytes;
    }
    const bool stored = operation.number == static_cast<int>(WriteKind::kPut) && result.status == OpStatus::kOk;
    if (error.ok() && stored && version.version < 0) return Unavailable("Oxia confirmed a put without a version");
    result.version = version.version;
    result.created_ms = version.created_ms;
  }
  LS_TRY(error);
  return results;
}

Status DecodeRecords(std::string_view message, std::vector<MaybeRecord>& records) {
  Status error;
  Fields gets(message, error);
  for (Field get; gets.Next(get);) {
    if (get.number != 1) continue;
    OpStatus status = OpStatus::kOk;
    Record record;
    record.version = kVersionAbsent;
    Fields fields(get.bytes, error);
    for (Field field; fields.Next(field);) {
      if (field.number == 1) status = static_cast<OpStatus>(field.integer);
      if (field.number == 2) ReadVersion(field.bytes, record, error);
      if (field.number == 3) record.value = Buffer::CopyOf(field.bytes);
      if (field.number == 4) record.key = field.bytes;
    }
    if (status != OpStatus::kOk && status != OpStatus::kKeyNotFound) {
      return Unavailable("Oxia returned an unknown read status").With("status", static_cast<std::uint64_t>(status));
    }
    if (error.ok() && status == OpStatus::kOk && record.version < 0) {
      return Unavailable("Oxia returned a record without a version");
    }
    records.push_back(status == OpStatus::kOk ? MaybeRecord(std::move(record)) : std::nullopt);
  }
  return error;
}

Status DecodeKeys(std::string_view message, std::vector<MaybeRecord>& records) {
  Status error;
  Fields fields(message, error);
  for (Field field; fields.Next(field);) {
    if (field.number == 1) records.emplace_back(Record())->key = field.bytes;
  }
  return error;
}

std::size_t CountItems(std::string_view message) {
  Status error;
  std::size_t count = 0;
  Fields fields(message, error);
  for (Field field; fields.Next(field);) count += field.number == 1 ? 1 : 0;
  return count;
}

Result<std::int64_t> DecodeSessionId(std::string_view message) {
  Status error;
  const std::int64_t id = FindField(message, 1, error).int64();
  LS_TRY(error);
  return id;
}

Result<std::vector<std::string_view>> DecodeChangedKeys(std::string_view message) {
  Status error;
  std::vector<std::string_view> keys;
  Fields fields(message, error);
  for (Field field; fields.Next(field);) {
    if (field.number == 4) keys.push_back(FindField(field.bytes, 1, error).bytes);
  }
  LS_TRY(error);
  return keys;
}

ErrorDetails DecodeErrorDetails(std::string_view status) {
  Status error;
  ErrorDetails details;
  Fields fields(status, error);
  for (Field any; fields.Next(any);) {
    if (any.number != 3) continue;
    const std::string_view type = FindField(any.bytes, 1, error).bytes;
    const std::string_view value = FindField(any.bytes, 2, error).bytes;
    if (type.ends_with("/google.rpc.ErrorInfo")) ReadErrorInfo(value, details, error);
    if (type.ends_with("/io.oxia.proto.v1.LeaderHint")) {
      details.hinted_shard = FindField(value, 1, error).int64();
      details.hinted_leader = FindField(value, 2, error).bytes;
    }
  }
  return error.ok() ? details : ErrorDetails();
}

}  // namespace lakestream::oxia
