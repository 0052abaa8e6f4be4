#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "kafka/protocol/uuid.h"
#include "server/core/service.h"
#include "server/groups/group_offsets.h"

namespace lakestream::server {

class Partitions;
class RequestContext;
class TopicsService;
class Transactions;
namespace groups {
class AppendTimes;
class Coordinator;
}  // namespace groups

/// Consumer groups of both protocols and their committed offsets, the members of share groups, and their admin APIs.
class GroupsService final : public Service {
 public:
  GroupsService(GatewayContext& gateway, TopicsService& topics, Transactions& transactions, Partitions& partitions);
  ~GroupsService() override;

  using OffsetsVisitor = std::function<Task<Status>(const GroupOffsets&)>;
  /// Visits the groups that this gateway coordinates, as they are stored, and leaves out those for which there is no
  /// memory. Only those that have changed are read. Errors: those of `visit`, and the store's.
  Task<Status> VisitOffsets(OpContext context, const OffsetsVisitor& visit);
  /// Runs `work` while this gateway coordinates the group, which must have no members. Another gateway's slot is
  /// borrowed as `lakestream group delete` borrows it, which pauses its other groups for a moment.
  /// Errors: those of `work`; before it runs, not_found, precondition_failed, unavailable and the store's.
  Task<Status> Coordinate(const RequestContext& request, std::string group_id, Task<Status> work);

  groups::Coordinator& coordinator() { return *coordinator_; }
  groups::AppendTimes& append_times() { return *append_times_; }

  void Register(Router& router) override;
  Task<Status> Start(OpContext context) override;
  Task<void> Drain(OpContext context) override;
  Task<void> Stop(OpContext context) override;
  void Collect(MetricSink& sink) const override;

 private:
  std::unique_ptr<groups::Coordinator> coordinator_;
  const std::unique_ptr<groups::AppendTimes> append_times_;
  std::atomic<MonotonicTime> next_borrowing_ = MonotonicTime::min();
};

}  // namespace lakestream::server
