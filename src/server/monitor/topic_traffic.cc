#include "server/monitor/topic_traffic.h"

#include <utility>
#include <vector>

#include "kafka/protocol/messages/fetch.h"
#include "kafka/protocol/messages/produce.h"
#include "kafka/protocol/messages/share_fetch.h"
#include "server/core/metric_sink.h"
#include "server/core/router.h"
#include "server/monitor/user_traffic.h"

namespace lakestream::server {
namespace {

using kafka::protocol::ErrorCode;
using kafka::protocol::FetchRequest;
using kafka::protocol::ProduceRequest;
using kafka::protocol::ProduceResponse;
using kafka::protocol::ShareFetchRequest;

void Accumulate(TopicTraffic::Counts& total, const TopicTraffic::Counts& more) {
  total.bytes_in += more.bytes_in;
  total.records_in += more.records_in;
  total.bytes_out += more.bytes_out;
}

/// It is used only if the handler accepts the batch, and so has checked it.
std::uint32_t DeclaredRecordCount(const Buffer& batch) {
  constexpr std::size_t kCountAt = 57;
  std::uint32_t count = 0;
  for (std::size_t i = kCountAt; i < kCountAt + 4 && i < batch.size(); ++i) count = count << 8U | batch.data()[i];
  return count;
}

// A response lists the partitions in the order of the request.
Task<ProduceResponse> CountProduce(TopicTraffic& traffic, UserTraffic& users,
                                   const Router::Handler<ProduceRequest>& next, RequestContext& context,
                                   ProduceRequest request) {
  std::vector<TopicTraffic::Counts> batches;
  for (const auto& topic : request.topic_data) {
    for (const auto& partition : topic.partition_data) {
      batches.push_back({static_cast<std::int64_t>(partition.records.size()), DeclaredRecordCount(partition.records)});
    }
  }
  // A copy, because the connection may authenticate again meanwhile.
  const std::string principal = context.session().principal;
  Task<ProduceResponse> call = next(context, std::move(request));
  ProduceResponse response = co_await call;
  std::size_t batch = 0;
  UserTraffic::Bytes bytes;
  for (const auto& topic : response.responses) {
    TopicTraffic::Counts counts;
    for (const auto& partition : topic.partition_responses) {
      if (partition.error_code == ErrorCode::kNone && batch < batches.size()) Accumulate(counts, batches[batch]);
      ++batch;
    }
    if (counts.bytes_in > 0) traffic.Add(topic.name, topic.topic_id, counts);
    bytes.in += counts.bytes_in;
  }
  users.Add(principal, bytes);
  co_return response;
}

/// ShareFetch has only IDs.
template <class Fetched>
std::string_view FetchedTopicName(const Fetched& topic) {
  if constexpr (requires { topic.topic; }) return topic.topic;
  return {};
}

template <class Response>
Task<Response> CountFetch(TopicTraffic& traffic, UserTraffic& users, std::string principal, Task<Response> call) {
  Response response = co_await call;
  UserTraffic::Bytes bytes;
  for (const auto& topic : response.responses) {
    TopicTraffic::Counts counts;
    for (const auto& partition : topic.partitions)
      counts.bytes_out += static_cast<std::int64_t>(partition.records.size());
    if (counts.bytes_out > 0) traffic.Add(FetchedTopicName(topic), topic.topic_id, counts);
    bytes.out += counts.bytes_out;
  }
  users.Add(principal, bytes);
  co_return response;
}

}  // namespace

TopicTraffic::TopicTraffic(TopicCache& topics, std::size_t max_series) : topics_(topics), max_series_(max_series) {
  topics.OnChange([this](const TopicPtr& before, const TopicPtr& after) {
    if (after != nullptr) return;
    const MutexLock lock(mutex_);
    series_.erase(before->name);
    entries_.erase(before->name);
  });
}

void TopicTraffic::Register(Router& router, UserTraffic& users) {
  router.Wrap<ProduceRequest>([this, &users](const auto& next, RequestContext& context, ProduceRequest request) {
    return CountProduce(*this, users, next, context, std::move(request));
  });
  const auto fetch = [this, &users](const auto& next, RequestContext& context, auto request) {
    std::string principal = context.session().principal;
    return CountFetch(*this, users, std::move(principal), next(context, std::move(request)));
  };
  router.Wrap<FetchRequest>(fetch);
  router.Wrap<ShareFetchRequest>(fetch);
}

void TopicTraffic::Add(std::string_view name, const kafka::protocol::Uuid& id, const Counts& counts) {
  // The lookup is under the lock, so that a deletion cannot leave an entry behind.
  const MutexLock lock(mutex_);
  const TopicPtr topic = id.IsZero() ? topics_.Find(name) : topics_.Find(id);
  if (topic == nullptr) return;
  const auto [entry, added] = entries_.try_emplace(topic->name);
  if (added && series_.size() < max_series_) series_.emplace(entry->first, &entry->second);
  Accumulate(entry->second, counts);
  if (series_.size() < entries_.size() && !series_.contains(entry->first)) Accumulate(other_, counts);
}

TopicTraffic::Counts TopicTraffic::Of(std::string_view topic) const {
  const MutexLock lock(mutex_);
  const auto entry = entries_.find(topic);
  return entry != entries_.end() ? entry->second : Counts();
}

void TopicTraffic::Collect(MetricSink& sink) const {
  std::vector<std::pair<std::string, Counts>> rows;
  {
    const MutexLock lock(mutex_);
    rows.emplace_back(kOtherTopics, other_);
    for (const auto& [topic, counts] : series_) rows.emplace_back(topic, *counts);
  }
  const auto family = [&](const char* name, const char* help, std::int64_t Counts::* count) {
    for (const auto& [topic, counts] : rows)
      sink.Counter(name, help, static_cast<double>(counts.*count), {{"topic", topic}});
  };
  family("lakestream_gateway_topic_bytes_in_total", "Bytes of record batches accepted from producers.",
         &Counts::bytes_in);
  family("lakestream_gateway_topic_records_in_total", "Records accepted from producers.", &Counts::records_in);
  family("lakestream_gateway_topic_bytes_out_total", "Bytes of record batches sent to consumers.", &Counts::bytes_out);
}

}  // namespace lakestream::server
