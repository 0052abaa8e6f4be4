#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "lakestream/buffer.h"
#include "lakestream/status.h"
#include "lakestream/task.h"
#include "log/reader/background_tasks.h"
#include "log/reader/cache_budget.h"
#include "model/read_plan.h"
#include "runtime/runtime.h"

namespace lakestream {

/// Caches disjoint ranges of immutable objects, including the ranges that are still being fetched, so that readers of
/// overlapping ranges share a GET. Ranges count bytes for WAL objects and rows for Parquet files.
/// Thread safety: any thread.
class ExtentCache {
 public:
  using Range = model::PayloadRange;

  struct Extent {
    Range range;
    std::vector<Buffer> data;  ///< what the loader returned
  };
  using ExtentPtr = std::shared_ptr<const Extent>;

  /// How fetched data is expected to be used.
  enum class Use : std::uint8_t {
    kRepeated,  ///< stays until it is the least recently used
    kOnce,      ///< is the first to be dropped once its end has been read
    kAhead,     ///< as kOnce, and counts against the read-ahead limit until it is first read
  };

  struct Plan {
    std::vector<Range> ranges;  ///< ascending and disjoint; they cover what is missing and may cover more
    Use use = Use::kRepeated;
  };

  struct Request {
    std::vector<Range> ranges;  ///< ascending, disjoint and not empty
    bool ahead = false;         ///< read-ahead, which does not count as reading the data
    /// Chooses what to fetch for the missing ranges. Called with the budget's mutex held.
    std::function<Result<Plan>(const std::vector<Range>& missing)> plan;
    /// Fetches one range. The task must not refer to the function or to the caller's frame.
    std::function<Task<Result<std::vector<Buffer>>>(OpContext, Range)> load;
  };

  /// `background` may be null. All outlive this.
  ExtentCache(Runtime& runtime, CacheBudget& budget, BackgroundTasks* background)
      : runtime_(runtime), budget_(budget), background_(background) {}

  /// Each new extent drops the oldest ones that exceed these limits. Requires: nothing is cached yet.
  void LimitTo(std::int64_t bytes, Duration age) {
    max_bytes_ = bytes;
    max_age_ = age;
  }

  /// The extents that cover the request's ranges, ascending. `object` outlives the call.
  /// Errors: those of `plan` and `load`.
  Task<Result<std::vector<ExtentPtr>>> Get(OpContext context, const std::string& object, Request request);

  /// Adds bytes that were obtained elsewhere, unless their range begins or ends inside a cached extent.
  void Insert(const std::string& object, std::uint64_t begin, const Buffer& bytes, Use use);

  /// The bytes of an object that was inserted whole; empty if they are not cached.
  Buffer FindWhole(const std::string& object);
  /// Whether any range of the object is cached. A fetch in flight does not show that the object exists.
  bool Knows(const std::string& object);
  /// The number of its ranges that are cached or being fetched, for Request::plan.
  std::size_t CountLocked(const std::string& object) const;

  void Forget(const std::string& object);

 private:
  struct Node : Extent, SharedFetch {
    using SharedFetch::SharedFetch;
    Status status;  ///< written before `done`, like `data`
    // Guarded by the budget's mutex.
    Use use = Use::kRepeated;
    bool read = false;
    bool read_to_end = false;
    std::optional<CacheBudget::Slot> slot;  ///< set while the data is cached
  };
  using NodePtr = std::shared_ptr<Node>;
  using Nodes = std::map<std::uint64_t, NodePtr>;  ///< by the start of their range
  class PendingLoad;

  static std::vector<Range> Missing(const Nodes& nodes, const std::vector<Range>& ranges);
  static Range TrimToNeighbours(const Nodes& nodes, Range range);
  static Task<Status> Load(std::unique_ptr<PendingLoad> pending, Task<Result<std::vector<Buffer>>> work);

  /// Finds the nodes that cover the request. Those that it had to create are also put in `created`.
  Result<std::vector<NodePtr>> Claim(const OpContext& context, const std::string& object, const Request& request,
                                     std::vector<NodePtr>* created);
  void Complete(const std::string& object, const NodePtr& node, Result<std::vector<Buffer>> data);
  /// Replaces the nodes that lie inside the range. Requires: no node straddles its ends.
  NodePtr AddLocked(const OpContext& context, const std::string& object, Range range, Use use);
  /// False once the node has been forgotten or replaced.
  bool IsLinkedLocked(const std::string& object, const NodePtr& node) const;
  /// Lets the next request fetch the node's range again, unless it has arrived.
  void Abandon(const std::string& object, const NodePtr& node);
  void RemoveLocked(const std::string& object, const NodePtr& node);
  void UnlinkLocked(const std::string& object, std::uint64_t begin);
  void TouchLocked(const Node& node);

  Runtime& runtime_;
  CacheBudget& budget_;  ///< its mutex guards the members after `background_`
  BackgroundTasks* const background_;
  std::unordered_map<std::string, Nodes> objects_;
  std::int64_t max_bytes_ = INT64_MAX;
  Duration max_age_ = Duration::max();
  std::list<std::pair<MonotonicTime, CacheBudget::Slot>> slots_;  ///< oldest first
  std::int64_t bytes_ = 0;
};

}  // namespace lakestream
