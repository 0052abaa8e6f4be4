#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "kafka/protocol/uuid.h"
#include "server/core/service.h"

namespace lakestream::server {

class RequestContext;
class TopicsService;
class Transactions;
namespace groups {
class Coordinator;
}

/// A group's committed offsets, as they are stored.
struct GroupOffsets {
  struct Committed {
    kafka::protocol::Uuid topic;
    std::int32_t partition = 0;
    std::int64_t offset = 0;
  };

  std::string id;
  std::string digest;  ///< of the ID, in hexadecimal
  std::vector<Committed> offsets = {};
};

/// Consumer groups of both protocols, their committed offsets and their admin APIs.
class GroupsService final : public Service {
 public:
  GroupsService(GatewayContext& gateway, TopicsService& topics, Transactions& transactions);
  ~GroupsService() override;

  using OffsetsVisitor = std::function<Task<Status>(const GroupOffsets&)>;
  /// Reads the groups that this gateway coordinates from the store, one at a time, and leaves out those for which there
  /// is no memory. Errors: those of `visit`, and the store's.
  Task<Status> VisitOffsets(OpContext context, const OffsetsVisitor& visit);
  /// Runs `work` while this gateway coordinates the group, which must have no members. Another gateway's slot is
  /// borrowed as `lakestream group delete` borrows it, which pauses its other groups for a moment.
  /// Errors: those of `work`; before it runs, not_found, precondition_failed, unavailable and the store's.
  Task<Status> Coordinate(const RequestContext& request, std::string group_id, Task<Status> work);

  void Register(Router& router) override;
  Task<Status> Start(OpContext context) override;
  Task<void> Drain(OpContext context) override;
  Task<void> Stop(OpContext context) override;
  void Collect(MetricSink& sink) const override;

 private:
  std::unique_ptr<groups::Coordinator> coordinator_;
  std::atomic<MonotonicTime> next_borrowing_ = MonotonicTime::min();
};

}  // namespace lakestream::server
