#pragma once

#include <cstdint>

#include "kafka/protocol/api_key.h"
#include "kafka/protocol/error_code.h"
#include "kafka/protocol/layout.h"
#include "lakestream/status.h"

// How each group of APIs reports a failure of the engine or the stores. The codes differ because clients decide by the
// API whether an error is retriable. All functions require a status that is not ok.
// tests/failover/transient_answers.txt lists the resulting answers, which the deep tier gives to each client.

namespace lakestream::server {

class RequestContext;

struct KafkaError {
  kafka::protocol::ErrorCode code = kafka::protocol::ErrorCode::kNone;
  const char* message = nullptr;  ///< a literal, or null
  bool other_leader = false;      ///< tells kOtherLeader from other refusals with its code
};

inline constexpr KafkaError kTopicDeleted{kafka::protocol::ErrorCode::kUnknownTopicOrPartition,
                                          "the topic was deleted"};
inline constexpr KafkaError kOtherLeader{kafka::protocol::ErrorCode::kNotLeaderOrFollower,
                                         "another gateway leads the partition", true};

/// Always retriable.
KafkaError ProduceError(const Status& failure);
/// Fetch of the given version.
kafka::protocol::ErrorCode FetchError(const Status& failure, std::int16_t version);
/// ListOffsets, OffsetForLeaderEpoch and DeleteRecords.
kafka::protocol::ErrorCode LogOffsetsError(const Status& failure);
/// Any request that loads or stores a consumer group.
kafka::protocol::ErrorCode CoordinatorError(const Status& failure);
/// Topics and configs. Retriable unless retrying cannot help.
kafka::protocol::ErrorCode TopicAdminError(const Status& failure);
/// ACLs, users and quotas.
kafka::protocol::ErrorCode SecurityAdminError(const Status& failure);

/// Replaces the transient errors of a response that some client does not survive in this API. It may instead close the
/// connection without a response. Every response passes through it.
void ReplaceHarmfulErrors(RequestContext& context, kafka::protocol::ApiKey api,
                          const kafka::protocol::MessageLayout& layout, void* response);

}  // namespace lakestream::server
