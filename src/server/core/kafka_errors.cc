#include "server/core/kafka_errors.h"

#include <optional>

#include "server/core/request_context.h"

namespace lakestream::server {

using kafka::protocol::ApiKey;
using kafka::protocol::ErrorCode;

namespace {

struct Replacement {
  ApiKey api;
  ErrorCode error;
  std::optional<ErrorCode> instead;  ///< none: the connection is closed
  std::int16_t below_version = INT16_MAX;
  std::optional<ClientSoftware> only = std::nullopt;
};

// Each replacement is as true as the original: neither says that an indeterminate write did not happen.
constexpr Replacement kReplacements[] = {
    // These versions do not know the code.
    {ApiKey::kProduce, ErrorCode::kKafkaStorageError, ErrorCode::kNotLeaderOrFollower, 4},
    {ApiKey::kFetch, ErrorCode::kKafkaStorageError, ErrorCode::kNotLeaderOrFollower, 6},
    // Clients treat it as fatal here.
    {ApiKey::kHeartbeat, ErrorCode::kCoordinatorLoadInProgress, ErrorCode::kCoordinatorNotAvailable},
    {ApiKey::kSyncGroup, ErrorCode::kCoordinatorLoadInProgress, ErrorCode::kCoordinatorNotAvailable},
    // Java 2.8 with assign() stops committing once it has had to look for its coordinator twice.
    {ApiKey::kOffsetCommit, ErrorCode::kCoordinatorNotAvailable, ErrorCode::kCoordinatorLoadInProgress, 9,
     ClientSoftware::kJava},
    // Older clients do not retry it here.
    {ApiKey::kOffsetFetch, ErrorCode::kCoordinatorNotAvailable, ErrorCode::kCoordinatorLoadInProgress},
    // librdkafka would never read its partitions, but it asks again after it has lost the connection.
    {ApiKey::kOffsetFetch, ErrorCode::kNotCoordinator, std::nullopt, INT16_MAX, ClientSoftware::kLibrdkafka},
};

/// Returns whether any error field had that value.
bool ReplaceErrorIn(kafka::protocol::FieldList fields, const void* object, ErrorCode error, ErrorCode instead) {
  using kafka::protocol::FieldType;
  bool found = false;
  for (const kafka::protocol::Field& field : fields) {
    const void* value = static_cast<const char*>(object) + field.offset;
    if (field.type == FieldType::kInt16 && std::string_view(field.name) == "error_code") {
      auto& code = *static_cast<ErrorCode*>(const_cast<void*>(value));
      found = found || code == error;
      if (code == error) code = instead;
    }
    if (field.type != FieldType::kStruct || field.array == nullptr || field.optional != nullptr) continue;
    const auto [first, count] = field.array->view(value);
    for (std::size_t i = 0; i < count; ++i) {
      const char* const element = static_cast<const char*>(first) + i * field.array->element_size;
      found = ReplaceErrorIn(field.fields, element, error, instead) || found;
    }
  }
  return found;
}

}  // namespace

void ReplaceHarmfulErrors(RequestContext& context, ApiKey api, const kafka::protocol::MessageLayout& layout,
                          void* response) {
  for (const Replacement& rule : kReplacements) {
    if (rule.api != api || context.version() >= rule.below_version) continue;
    if (rule.only && rule.only != context.software()) continue;
    if (ReplaceErrorIn(layout.fields, response, rule.error, rule.instead.value_or(rule.error)) && !rule.instead) {
      context.SuppressResponse();
      context.CloseConnection();
    }
  }
}

KafkaError ProduceError(const Status& failure) {
  if (failure.reason() == StatusReason::kDiskFull) return {ErrorCode::kKafkaStorageError, "the gateway's disk is full"};
  switch (failure.code()) {
    case StatusCode::kFenced: return kTopicDeleted;
    case StatusCode::kPreconditionFailed: return kOtherLeader;
    case StatusCode::kIndeterminate:
      return {ErrorCode::kRequestTimedOut, "a store did not respond; the batch may have been written"};
    default: return {ErrorCode::kKafkaStorageError, "a store is unavailable; see the gateway's log"};
  }
}

ErrorCode FetchError(const Status& failure, std::int16_t version) {
  constexpr std::int16_t kFirstWithTopicId = 13;
  switch (failure.code()) {
    case StatusCode::kFenced:
      return version >= kFirstWithTopicId ? ErrorCode::kUnknownTopicId : ErrorCode::kUnknownTopicOrPartition;
    case StatusCode::kCorrupt: return ErrorCode::kCorruptMessage;
    default: return ErrorCode::kKafkaStorageError;
  }
}

ErrorCode LogOffsetsError(const Status& failure) {
  switch (failure.code()) {
    case StatusCode::kFenced: return ErrorCode::kUnknownTopicOrPartition;
    case StatusCode::kCorrupt: return ErrorCode::kCorruptMessage;
    default: return ErrorCode::kLeaderNotAvailable;
  }
}

ErrorCode CoordinatorError(const Status& failure) {
  switch (failure.code()) {
    case StatusCode::kCancelled:
    case StatusCode::kFenced: return ErrorCode::kNotCoordinator;
    // A state that is too large would be refused again. Kafka reports it with the same code.
    case StatusCode::kInvalidArgument: return ErrorCode::kUnknownServerError;
    default: return ErrorCode::kCoordinatorNotAvailable;
  }
}

ErrorCode TopicAdminError(const Status& failure) {
  switch (failure.code()) {
    case StatusCode::kCorrupt:
    case StatusCode::kUnimplemented:
    case StatusCode::kInternal:
    case StatusCode::kPermissionDenied:
    case StatusCode::kInvalidArgument: return ErrorCode::kUnknownServerError;
    default: return ErrorCode::kRequestTimedOut;
  }
}

ErrorCode SecurityAdminError(const Status& failure) {
  switch (failure.code()) {
    case StatusCode::kInvalidArgument: return ErrorCode::kInvalidRequest;
    case StatusCode::kNotFound: return ErrorCode::kResourceNotFound;
    case StatusCode::kResourceExhausted: return ErrorCode::kPolicyViolation;
    case StatusCode::kUnavailable: return ErrorCode::kKafkaStorageError;
    case StatusCode::kCancelled:
    case StatusCode::kDeadlineExceeded:
    case StatusCode::kIndeterminate: return ErrorCode::kRequestTimedOut;
    default: return ErrorCode::kUnknownServerError;
  }
}

}  // namespace lakestream::server
