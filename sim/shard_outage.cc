#include "sim/shard_outage.h"

#include <algorithm>
#include <utility>

#include "sim/world.h"

namespace lakestream::sim {

Task<Status> OutageMetadataStore::Hang(OpContext context, StatusCode code) {
  const std::shared_ptr<Event> ended = outage_.ended;
  if (ended) (void)co_await ended->WaitFor(std::move(context));
  co_return Unavailable("the shard has no leader").As(code);
}

Task<Result<std::vector<ReadAnswer>>> OutageMetadataStore::Read(OpContext context, std::vector<ReadRequest> requests) {
  const bool down = std::ranges::any_of(requests, [this](const ReadRequest& read) { return Down(read.partition); });
  if (down) co_return co_await Hang(std::move(context), StatusCode::kUnavailable);
  co_return co_await inner().Read(std::move(context), std::move(requests));
}

Task<Result<WriteAnswer>> OutageMetadataStore::CreateEphemeral(OpContext context, Partition partition, std::string key,
                                                               Buffer value, std::shared_ptr<MetadataSession> session) {
  if (Down(partition)) co_return co_await Hang(std::move(context), StatusCode::kIndeterminate);
  co_return co_await inner().CreateEphemeral(std::move(context), std::move(partition), std::move(key), std::move(value),
                                             std::move(session));
}

Task<Status> OutageMetadataStore::Delete(OpContext context, Partition partition, std::string key, WriteGuard guard) {
  if (Down(partition)) co_return co_await Hang(std::move(context), StatusCode::kIndeterminate);
  co_return co_await inner().Delete(std::move(context), std::move(partition), std::move(key), std::move(guard));
}

Task<Result<KeyPage>> OutageMetadataStore::List(OpContext context, KeyRange range, std::string cursor, int limit) {
  if (range.partition && Down(*range.partition)) co_return co_await Hang(std::move(context), StatusCode::kUnavailable);
  co_return co_await inner().List(std::move(context), std::move(range), std::move(cursor), limit);
}

Task<Result<ScanPage>> OutageMetadataStore::Scan(OpContext context, KeyRange range, std::string cursor, int limit) {
  if (range.partition && Down(*range.partition)) co_return co_await Hang(std::move(context), StatusCode::kUnavailable);
  co_return co_await inner().Scan(std::move(context), std::move(range), std::move(cursor), limit);
}

Task<std::vector<Result<SequencedPutAnswer>>> OutageMetadataStore::SequencedPut(
    OpContext context, std::vector<SequencedPutRequest> requests) {
  const auto down = [this](const SequencedPutRequest& put) { return Down(put.partition); };
  if (std::ranges::none_of(requests, down)) co_return co_await inner().SequencedPut(context, std::move(requests));
  apply_next_ = !apply_next_;
  if (apply_next_) (void)co_await inner().SequencedPut(context, requests);
  const Result<SequencedPutAnswer> lost = co_await Hang(std::move(context), StatusCode::kIndeterminate);
  co_return std::vector<Result<SequencedPutAnswer>>(requests.size(), lost);
}

Task<Status> OutageMetadataStore::Barrier(OpContext context, Partition partition) {
  if (Down(partition)) co_return co_await Hang(std::move(context), StatusCode::kUnavailable);
  co_return co_await inner().Barrier(std::move(context), std::move(partition));
}

Task<void> RunShardOutages(World& world) {
  Random& random = world.scheduler().Stream("outages");
  Far& far = world.far();
  while (true) {
    (void)co_await SleepFor(far.runtime, OpContext(), std::chrono::seconds(5));
    if (!world.goes_on()) co_return;
    far.outage.shard = far.meta.ShardIdOf(Partition::OfLog(world.AnyLog(random)));
    far.outage.ended = std::make_shared<Event>(far.runtime.executor);
    const Duration length = std::chrono::milliseconds(random.Below(random.Below(2) == 0 ? 3'000 : 40'000));
    Outage outage;
    outage.from = world.scheduler().Now();
    outage.to = outage.from + length;
    for (const LogId log : world.logs()) {
      if (far.meta.ShardIdOf(Partition::OfLog(log)) == far.outage.shard) outage.logs.insert(log);
    }
    world.evidence().outages.push_back(std::move(outage));
    (void)co_await SleepFor(far.runtime, OpContext(), length);
    std::exchange(far.outage.ended, nullptr)->Set();
  }
}

}  // namespace lakestream::sim
