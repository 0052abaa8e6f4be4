#pragma once

#include <cstdint>

#include "kafka/protocol/error_code.h"
#include "lakestream/status.h"

// How each group of APIs reports a failure of the engine or the stores. The codes differ because clients decide by the
// API whether an error is retriable. All functions require a status that is not ok.

namespace lakestream::server {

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

}  // namespace lakestream::server
