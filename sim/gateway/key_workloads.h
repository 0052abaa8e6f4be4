#pragma once

#include <cstdint>

#include "runtime/event.h"
#include "sim/gateway/kafka_client.h"

namespace lakestream {
class Deployment;
}  // namespace lakestream

namespace lakestream::sim {

/// Runs maintenance with tiny segments, and beside it what `lakestream compact --keys` does, until `end` is set.
Task<void> MaintainUntil(Runtime& runtime, Deployment& deployment, Event& end);

Task<void> CreateCompactedTopic(KafkaClient& client);
/// Writes values and tombstones of a few keys. Writers with an odd number use transactions, and abort a third.
Task<void> RunKeyWriter(KafkaClient& client, int writer, std::int32_t partition);
/// Replays a partition again and again, and now and then deletes some of its records.
Task<void> RunReplayer(KafkaClient& client, std::int32_t partition);
Task<void> ReplayAtRest(KafkaClient& client, std::int32_t partition);

}  // namespace lakestream::sim
