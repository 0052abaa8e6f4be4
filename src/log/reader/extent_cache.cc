#include "log/reader/extent_cache.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/try.h"

namespace lakestream {
namespace {

constexpr std::int64_t kExtentOverheadBytes = 384;

/// The first node that ends above `at`.
template <class Map>
auto FirstEndingAbove(const Map& nodes, std::uint64_t at) {
  const auto after = nodes.upper_bound(at);
  return after != nodes.begin() && std::prev(after)->second->range.end > at ? std::prev(after) : after;
}

}  // namespace

/// Completes its node exactly once, also if the task that holds it is dropped or abandoned.
class ExtentCache::PendingLoad {
 public:
  PendingLoad(ExtentCache& cache, std::string object, NodePtr node)
      : cache_(cache), object_(std::move(object)), node_(std::move(node)) {}
  PendingLoad(const PendingLoad&) = delete;
  PendingLoad& operator=(const PendingLoad&) = delete;
  ~PendingLoad() {
    if (node_ != nullptr) Complete(Cancelled("the reader was stopped"));
  }
  void Complete(Result<std::vector<Buffer>> data) {
    cache_.Complete(object_, std::exchange(node_, nullptr), std::move(data));
  }

 private:
  ExtentCache& cache_;
  const std::string object_;
  NodePtr node_;
};

std::vector<ExtentCache::Range> ExtentCache::Missing(const Nodes& nodes, const std::vector<Range>& ranges) {
  std::vector<Range> missing;
  for (const Range& range : ranges) {
    std::uint64_t at = range.begin;
    for (auto node = FirstEndingAbove(nodes, at); node != nodes.end() && node->first < range.end; ++node) {
      if (node->first > at) missing.push_back(Range{at, node->first});
      at = node->second->range.end;
    }
    if (at < range.end) missing.push_back(Range{at, range.end});
  }
  return missing;
}

ExtentCache::Range ExtentCache::TrimToNeighbours(const Nodes& nodes, Range range) {
  const std::vector<Range> missing = Missing(nodes, {range});
  return missing.empty() ? Range() : Range{missing.front().begin, missing.back().end};
}

void ExtentCache::UnlinkLocked(const std::string& object, std::uint64_t begin) {
  const auto nodes = objects_.find(object);
  const auto node = nodes->second.find(begin);
  node->second->slot.reset();
  nodes->second.erase(node);
  if (nodes->second.empty()) objects_.erase(nodes);
}

void ExtentCache::RemoveLocked(const std::string& object, const NodePtr& node) {
  if (node->slot) {
    budget_.DropLocked(*node->slot);
  } else {
    UnlinkLocked(object, node->range.begin);
  }
}

bool ExtentCache::IsLinkedLocked(const std::string& object, const NodePtr& node) const {
  const auto nodes = objects_.find(object);
  if (nodes == objects_.end()) return false;
  const auto found = nodes->second.find(node->range.begin);
  return found != nodes->second.end() && found->second == node;
}

void ExtentCache::Abandon(const std::string& object, const NodePtr& node) {
  const std::lock_guard lock(budget_.mutex());
  if (!node->slot && IsLinkedLocked(object, node)) UnlinkLocked(object, node->range.begin);
}

ExtentCache::NodePtr ExtentCache::AddLocked(const OpContext& context, const std::string& object, Range range, Use use) {
  std::vector<NodePtr> inside;
  const Nodes& nodes = objects_[object];
  for (auto at = nodes.lower_bound(range.begin); at != nodes.end() && at->first < range.end; ++at) {
    inside.push_back(at->second);
  }
  for (const NodePtr& node : inside) RemoveLocked(object, node);
  auto node = std::make_shared<Node>(runtime_, background_, context);
  node->range = range;
  node->use = use;
  objects_[object].emplace(range.begin, node);
  return node;
}

void ExtentCache::TouchLocked(const Node& node) {
  if (!node.slot || !node.read) return;
  if (node.use == Use::kAhead && node.read_to_end) {
    budget_.SpendLocked(*node.slot);
  } else if (node.use == Use::kOnce && node.read_to_end) {
    budget_.RetireLocked(*node.slot);
  } else {
    budget_.TouchLocked(*node.slot);
  }
}

Result<std::vector<ExtentCache::NodePtr>> ExtentCache::Claim(const OpContext& context, const std::string& object,
                                                             const Request& request, std::vector<NodePtr>* created) {
  const std::lock_guard lock(budget_.mutex());
  const auto known = objects_.find(object);
  const std::vector<Range> missing = known == objects_.end() ? request.ranges : Missing(known->second, request.ranges);
  if (!missing.empty()) {
    LS_ASSIGN(const Plan plan, request.plan(missing));
    for (const Range& planned : plan.ranges) {
      const Range range = TrimToNeighbours(objects_[object], planned);
      if (range.begin < range.end) created->push_back(AddLocked(context, object, range, plan.use));
    }
  } else if (!request.ahead) {
    budget_.NoteHitLocked();
  }
  std::vector<NodePtr> covering;
  const Nodes& nodes = objects_[object];
  for (const Range& range : request.ranges) {
    for (auto at = FirstEndingAbove(nodes, range.begin); at != nodes.end() && at->first < range.end; ++at) {
      const NodePtr& node = at->second;
      if (covering.empty() || covering.back() != node) covering.push_back(node);
      if (request.ahead) {
        // A read often ends inside a page. The next one would wait for a GET if that page were dropped meanwhile.
        if (node->slot && node->read && !node->read_to_end) budget_.TouchLocked(*node->slot);
        continue;
      }
      node->read = true;
      node->read_to_end = range.end >= node->range.end;
      TouchLocked(*node);
    }
  }
  budget_.ShrinkLocked();
  return covering;
}

void ExtentCache::Complete(const std::string& object, const NodePtr& node, Result<std::vector<Buffer>> data) {
  node->status = data.status();
  if (data.ok()) node->data = *std::move(data);
  std::int64_t bytes = kExtentOverheadBytes + std::ssize(object);
  for (const Buffer& buffer : node->data) bytes += static_cast<std::int64_t>(sizeof(Buffer) + buffer.size());
  {
    const std::lock_guard lock(budget_.mutex());
    const std::uint64_t begin = node->range.begin;
    const bool linked = IsLinkedLocked(object, node);
    if (linked && node->status.ok()) {
      const auto own = slots_.emplace(slots_.end());
      const auto drop = [this, object, begin, own, bytes] {
        bytes_ -= bytes;
        slots_.erase(own);
        UnlinkLocked(object, begin);
      };
      node->slot = budget_.AddLocked(bytes, drop, node->use == Use::kAhead);
      const MonotonicTime now = runtime_.Now();
      *own = {now, *node->slot};
      TouchLocked(*node);
      for (bytes_ += bytes; bytes_ > max_bytes_ || (bytes_ > 0 && now - slots_.front().first > max_age_);) {
        budget_.DropLocked(slots_.front().second);
      }
      budget_.ShrinkLocked();
    } else if (linked) {
      UnlinkLocked(object, begin);
    }
  }
  node->Finish();
}

Task<Status> ExtentCache::Load(std::unique_ptr<PendingLoad> pending, Task<Result<std::vector<Buffer>>> work) {
  Result<std::vector<Buffer>> data = co_await work;
  pending->Complete(std::move(data));
  co_return OkStatus();
}

Task<Result<std::vector<ExtentCache::ExtentPtr>>> ExtentCache::Get(OpContext context, const std::string& object,
                                                                   Request request) {
  while (true) {
    std::vector<NodePtr> created;
    LS_CO_ASSIGN(const std::vector<NodePtr> nodes, Claim(context, object, request, &created));
    if (!created.empty()) {
      FetchLauncher launcher(runtime_, background_, context);
      for (const NodePtr& node : created) {
        auto pending = std::make_unique<PendingLoad>(*this, object, node);
        launcher.Add(Load(std::move(pending), request.load(node->Observe(launcher.context()), node->range)));
      }
      co_await launcher.Run();
    }
    bool retry = false;
    for (const NodePtr& node : nodes) {
      LS_CO_ASSIGN(const bool done, co_await node->Await(runtime_, background_, context));
      if (!done) {
        Abandon(object, node);
        retry = true;
        break;
      }
      if (node->status.ok()) continue;
      retry = FetchGaveUp(node->status) && std::ranges::find(created, node) == created.end();
      if (!retry) co_return node->status;
    }
    if (!retry) co_return std::vector<ExtentPtr>(nodes.begin(), nodes.end());
  }
}

void ExtentCache::Insert(const std::string& object, std::uint64_t begin, const Buffer& bytes, Use use) {
  if (bytes.empty()) return;
  const Range range = {begin, begin + bytes.size()};
  NodePtr node;
  {
    const std::lock_guard lock(budget_.mutex());
    const Nodes& nodes = objects_[object];
    for (const std::uint64_t edge : {range.begin, range.end}) {
      const auto at = FirstEndingAbove(nodes, edge);
      if (at != nodes.end() && at->first < edge) return;
    }
    node = AddLocked(OpContext(), object, range, use);
  }
  Complete(object, node, std::vector<Buffer>(1, bytes));
}

Buffer ExtentCache::FindWhole(const std::string& object) {
  const std::lock_guard lock(budget_.mutex());
  const auto known = objects_.find(object);
  if (known == objects_.end() || !known->second.begin()->second->slot) return Buffer();
  const Node& node = *known->second.begin()->second;
  budget_.NoteHitLocked();
  budget_.TouchLocked(*node.slot);
  return node.data.front();
}

bool ExtentCache::Knows(const std::string& object) {
  const std::lock_guard lock(budget_.mutex());
  const auto known = objects_.find(object);
  return known != objects_.end() &&
         std::ranges::any_of(known->second, [](const auto& node) { return node.second->slot.has_value(); });
}

std::size_t ExtentCache::CountLocked(const std::string& object) const {
  const auto known = objects_.find(object);
  return known == objects_.end() ? 0 : known->second.size();
}

void ExtentCache::Forget(const std::string& object) {
  const std::lock_guard lock(budget_.mutex());
  const auto known = objects_.find(object);
  if (known == objects_.end()) return;
  const Nodes nodes = known->second;
  for (const auto& [begin, node] : nodes) RemoveLocked(object, node);
}

}  // namespace lakestream
