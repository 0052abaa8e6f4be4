#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "sim/gateway/kafka_client.h"

namespace lakestream {
class ExportStore;
class ObjectStore;
}  // namespace lakestream

namespace lakestream::sim {

/// `objects` as the default root of tables. Without `retries`, every lost response reaches the commit protocol.
std::shared_ptr<ExportStore> TableBucket(Runtime& runtime, ObjectStore& objects, bool retries);

/// Creates a topic that is compacted by key and expires, and returns once its table exists.
Task<void> CreateTopicWithTable(KafkaClient& client);
/// The JSON of the record at `place`. Every 16 records, a new field gets integers and the previous one fractions.
std::string WideningValue(std::int64_t place);
/// Reads the table now and then, until the faults end.
Task<void> QueryTable(World& world);
/// Copies the metadata when the plan says so, or when the faults end. Returns the function that puts it back.
Task<std::function<void()>> BackUpMetadata(World& world);
/// Reads the table, and then does what `lakestream restore` does to metadata. Requires: no process runs.
Task<void> RestoreMetadata(World& world, std::function<void()> put_back);
/// Waits until the table has caught up or is reported as diverged, and reads it.
Task<void> ReadTableAtRest(World& world, const Broker& broker);

}  // namespace lakestream::sim
