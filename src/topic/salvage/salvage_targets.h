#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "log/catalog/stream_catalog.h"

namespace lakestream {

enum class SalvagedKind : std::uint8_t {
  kRecords,
  kTransactional,  ///< whether they were committed is unknown
  kRaw,
};

struct SalvageTarget {
  std::string stream;
  LogId log;
};

/// Creates the streams that salvage appends to. They never expire. What a Kafka client must not mistake for a topic's
/// records goes to the namespace "salvaged", which gateways do not serve.
class SalvageTargets {
 public:
  explicit SalvageTargets(CatalogStore& catalog) : catalog_(catalog) {}

  /// First: reads the catalog.
  Task<Status> Load(OpContext context);
  /// Empty if no stream has the log.
  std::optional<Binding> BindingOfLog(LogId log) const;
  std::vector<LogId> KafkaLogs() const;
  /// Whether an earlier salvage created the log.
  bool IsTarget(LogId log) const;
  Task<Result<SalvageTarget>> TargetOf(OpContext context, LogId log, SalvagedKind kind);

 private:
  struct Source {
    StreamIdentifier id;  ///< its logical name
    Binding binding = Binding::kRaw;
    int partitions = 0;
    bool is_target = false;
  };
  /// Errors: invalid_argument, already_exists or fenced if the name cannot be used.
  Task<Result<std::vector<LogId>>> Provide(OpContext context, StreamIdentifier id, std::string source, int partitions,
                                           SalvagedKind kind);

  CatalogStore& catalog_;
  std::map<LogId, std::pair<std::shared_ptr<const Source>, std::size_t>> sources_;   ///< with the partition
  std::map<StreamIdentifier, std::pair<std::string, std::vector<LogId>>> provided_;  ///< with the source
  std::map<std::pair<LogId, SalvagedKind>, SalvageTarget> targets_;
};

}  // namespace lakestream
