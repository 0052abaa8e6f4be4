// What consumers, tables and the console cost the stores. budgets.txt describes each operation.

#include <algorithm>

#include "kafka/records/batch_header.h"
#include "server/testing/cost_fixture.h"
#include "server/testing/members.h"

namespace lakestream::server::fixture {
namespace {

/// Reads all partitions of "t" from their start, with the default limits of Java's consumer.
class TopicConsumer {
 public:
  TopicConsumer(Client client, std::int32_t partitions) : client_(std::move(client)) {
    for (std::int32_t i = 0; i < partitions; ++i) order_.push_back(i);
  }

  Pending<wire::FetchResponse> Send() {
    wire::FetchRequest request{.max_wait_ms = 500, .min_bytes = 1, .max_bytes = 50 * kMiB};
    request.topics.emplace_back().topic = "t";
    for (const std::int32_t i : order_) {
      request.topics[0].partitions.push_back(
          {.partition = i, .fetch_offset = positions[i], .partition_max_bytes = kMiB});
    }
    return client_.Send(request, 12);
  }

  /// Returns the number of records. Partitions that had some come last in the next request.
  std::int64_t Receive(const Pending<wire::FetchResponse>& pending) {
    const wire::FetchResponse response = client_.Receive(pending);
    std::int64_t records = 0;
    for (const auto& partition : response.responses.at(0).partitions) {
      Require(partition.error_code);
      const Buffer bytes = partition.records.Flatten();
      if (bytes.empty()) continue;
      std::int64_t& position = positions[partition.partition_index];
      for (ByteSpan rest = bytes.span(); !rest.empty();) {
        const kafka::BatchHeader header = kafka::DecodeBatchHeader(rest, {}).value();
        Require(header.base_offset == position, "no gap or repetition");
        position += header.record_count;
        records += header.record_count;
        rest = rest.subspan(header.size_bytes);
      }
      std::erase(order_, partition.partition_index);
      order_.push_back(partition.partition_index);
    }
    return records;
  }

  Offsets positions;

 private:
  Client client_;
  std::vector<std::int32_t> order_;
};

class BacklogCosts : public CostTest {
 protected:
  static constexpr int kRequests = 3000;
  static constexpr int kRecordsPerRequest = 20;
  static constexpr int kWindowsAtOnce = 16;

  /// A minute at 1 MB/s. Each request has batches for the next five partitions.
  void WriteBacklog() {
    const std::int32_t width = std::min(partitions(), 5);
    std::vector<Pending<wire::ProduceResponse>> sent;
    for (int i = 0; i < kRequests; ++i) {
      if (i == kRequests * 4 / 5) {
        searched_ms_ = WallMs();
        searched_offsets_ = ends_;
      }
      wire::ProduceRequest request = ProduceTo("t", Buffer(), 0);
      for (std::int32_t j = 0; j < width; ++j) {
        const std::int32_t partition = (i * width + j) % partitions();
        request.topic_data[0].partition_data.push_back({partition, RandomBatch(kRecordsPerRequest / width)});
        ends_[partition] += kRecordsPerRequest / width;
      }
      sent.push_back(client.Send(request, 12));
      Advance(20ms);
    }
    for (const auto& pending : sent) Require(FirstOf(client.Receive(pending)).error_code);
    Store(gateway);
  }

  void CatchUp() {
    TopicConsumer consumer(client, partitions());
    while (consumer.positions != ends_) Require(consumer.Receive(consumer.Send()) > 0, "records in each response");
  }

  void SearchByTime() {
    wire::ListOffsetsRequest request{.replica_id = -1, .topics = {{"t"}}};
    for (std::int32_t i = 0; i < partitions(); ++i) request.topics[0].partitions.push_back({i, -1, searched_ms_});
    const wire::ListOffsetsResponse response = client.Call(request, 7);
    Offsets found;
    for (const auto& partition : response.topics.at(0).partitions) found[partition.partition_index] = partition.offset;
    EXPECT_EQ(found, searched_offsets_);
  }

  /// Each request accepts the records of the one before it.
  static void ShareFetch(ShareMember& member) {
    wire::ShareFetchRequest request = member.NextFetch(500, partitions());
    for (std::int64_t records = 0, requests = 0; records < 5000; ++requests) {
      Require(requests < 100, "the share consumer gets records");
      const wire::ShareFetchResponse response = member.client.Call(request, 2);
      Require(response.error_code);
      request = member.NextFetch(500, 0);
      if (response.responses.empty()) continue;
      for (const auto& partition : response.responses[0].partitions) {
        Require(partition.error_code);
        Require(partition.acknowledge_error_code);
        if (partition.acquired_records.empty()) continue;
        auto& accepted = request.topics[0].partitions.emplace_back();
        accepted.partition_index = partition.partition_index;
        for (const auto& [first, last, deliveries] : partition.acquired_records) {
          EXPECT_EQ(deliveries, 1);
          accepted.acknowledgement_batches.push_back({first, last, {kAccept}});
          records += last - first + 1;
        }
      }
    }
  }

  /// The first request of console/ui/scan.js for the newest 50 records, in parts that ConsoleView can send.
  void ShowNewestRecords() {
    const std::int32_t count = std::min(partitions(), 250);
    for (std::int32_t first = 0; first < count; first += kWindowsAtOnce) ShowWindows(first, count);
  }

  void ShowWindows(std::int32_t first, std::int32_t count) {
    const std::int64_t limit = partitions() == 1 ? 50 : 1;
    std::string windows;
    for (std::int32_t i = first; i < std::min(first + kWindowsAtOnce, count); ++i) {
      windows += std::string(i == first ? "" : ",") + R"({"partition":)" + std::to_string(i) + R"(,"from":)" +
                 std::to_string(ends_[i] - limit) + R"(,"to":)" + std::to_string(ends_[i]) + R"(,"bytes":)" +
                 std::to_string(2 * kMiB / count) + "}";
    }
    const std::string shown = ConsoleView("records", R"({"topic":"t","backward":true,"preview":400,"limit":)" +
                                                         std::to_string(limit) + R"(,"windows":[)" + windows + "]}");
    EXPECT_NE(shown.find(R"("offset":)" + std::to_string(ends_[first] - 1)), std::string::npos) << shown.substr(0, 200);
  }

  void FillTable() {
    Require(client.Configure(ConfigsOf::kTopic, "t", {{"lakestream.table", "binary"}}));
    Advance(2min);
    EXPECT_EQ(gateway.Metric("table_records_total"), kRequests * kRecordsPerRequest);
  }

 private:
  Offsets ends_;
  std::int64_t searched_ms_ = 0;
  Offsets searched_offsets_;
};

// One test, because writing the backlog takes longer than any of the reads.
TEST_P(BacklogCosts, ReadsWithEmptyCaches) {
  WriteBacklog();
  Restart();
  ExpectBudget("catch_up", gateway.Measure([this] { CatchUp(); }));
  EXPECT_EQ(gateway.stats().compacted.of(ObjectOp::kGet).calls() > 0, GetParam().stored_in == StoredIn::kParquet);
  Restart();
  ExpectBudget("search_by_time", gateway.Measure([this] { SearchByTime(); }));
  Restart();
  ExpectBudget("console_records", gateway.Measure([this] { ShowNewestRecords(); }));
  Restart();
  ExpectBudget("console_partitions",
               gateway.Measure([this] { ConsoleView("partitions", R"({"topic":"t","limit":50,"storage":true})"); }));
  Restart();
  Require(client.Configure(ConfigsOf::kGroup, "g", {{"share.auto.offset.reset", "earliest"}}));
  ShareMember member(client, "m");
  ExpectBudget("share_fetch", gateway.Measure([&member] { ShareFetch(member); }));
  Restart();
  ExpectBudget("table_catch_up", gateway.Measure([this] { FillTable(); }));
  if (GetParam().stored_in == StoredIn::kParquet) return;
  Restart();
  ExpectBudget("sweep", gateway.Measure([this] { EXPECT_GT(RepackAll(world(), gateway), 0); }));
}

INSTANTIATE_TEST_SUITE_P(Gateway, BacklogCosts, testing::ValuesIn(ShapesUpTo(StoredIn::kParquet)));

class TailCosts : public CostTest {
 protected:
  /// One cycle of a waiting consumer: its Fetch, a record for partition 0, and the response.
  sim::StoreCost TailAt(TestGateway& reader) {
    client.Produce("t", RandomBatch(1), partitions());
    TopicConsumer consumer(reader.Connect(), partitions());
    while (consumer.Receive(consumer.Send()) > 0) {
    }
    constexpr Duration kWait = 20ms;
    sim::StoreCost cost = Usual(reader, [&] {
      const auto fetch = consumer.Send();
      Advance(kWait);
      client.Produce("t", RandomBatch(1));
      EXPECT_EQ(consumer.Receive(fetch), 1);
    });
    cost.millis -= ToMillis(kWait);
    return cost;
  }
};

TEST_P(TailCosts, AConsumer) {
  ExpectBudget("produce_and_tail", TailAt(gateway));
  ExpectBudget("tail_elsewhere", TailAt(StartDistant()));
}

TEST_P(TailCosts, ATable) {
  Require(client.Configure(ConfigsOf::kTopic, "t", {{"lakestream.table", "binary"}}));
  Advance(30s);
  sim::StoreCost cost;
  for (int minute = 0; minute < 3; ++minute) {
    for (int i = 0; i < 3; ++i) client.Produce("t", RandomBatch(1), partitions());
    Store(gateway);
    const double commits = gateway.Metric("table_commits_total");
    cost = gateway.Measure([this] { Advance(1min); });
    EXPECT_EQ(gateway.Metric("table_commits_total"), commits + 1);
  }
  EXPECT_EQ(gateway.Metric("table_records_total"), 9 * partitions());
  ExpectBudget("table_commit", cost);
}

INSTANTIATE_TEST_SUITE_P(Gateway, TailCosts, testing::ValuesIn(ShapesUpTo(StoredIn::kObjects)));

class PositionCosts : public CostTest {
 protected:
  /// Sends a request for each partition at once, as librdkafka does. Each must return the end after a new record.
  template <class Make, class EndOf>
  sim::StoreCost AskEach(std::int16_t version, Make make, EndOf end_of) {
    const std::int64_t end = client.Produce("t", RandomBatch(1), partitions()) + 1;
    return gateway.Measure([&] {
      std::vector<decltype(client.Send(make(0), version))> sent;
      sent.reserve(static_cast<std::size_t>(partitions()));
      for (std::int32_t i = 0; i < partitions(); ++i) sent.push_back(client.Send(make(i), version));
      for (const auto& pending : sent) EXPECT_EQ(end_of(client.Receive(pending).topics.at(0).partitions.at(0)), end);
    });
  }
};

TEST_P(PositionCosts, ARequestForEachPartition) {
  const auto list = [](std::int32_t i) {
    return wire::ListOffsetsRequest{.replica_id = -1, .topics = {{"t", {{i, -1, -1}}}}};
  };
  const auto validate = [](std::int32_t i) {
    return wire::OffsetForLeaderEpochRequest{.topics = {{"t", {{i, -1, 1000}}}}};
  };
  ExpectBudget("list_offsets", AskEach(7, list, [](const auto& found) { return found.offset; }));
  ExpectBudget("validate_offsets", AskEach(4, validate, [](const auto& found) { return found.end_offset; }));
}

INSTANTIATE_TEST_SUITE_P(Gateway, PositionCosts, testing::ValuesIn(ShapesUpTo(StoredIn::kPacks)));

using ConsoleCosts = CostTest;

TEST_P(ConsoleCosts, PagesWithEmptyCaches) {
  client.Produce("t", RandomBatch(1), partitions());
  Offsets starts;
  for (std::int32_t i = 0; i < partitions(); ++i) starts[i] = 0;
  for (int i = 0; i < 10; ++i) Require(client.Commit("g" + std::to_string(i), "t", starts));
  const auto expect_page = [this](const std::string& view, const std::string& arguments, const std::string& part) {
    Restart();
    std::string shown;
    ExpectBudget("console_" + view, gateway.Measure([&] { shown = ConsoleView(view, arguments); }));
    EXPECT_NE(shown.find(part), std::string::npos) << shown;
  };
  const std::string count = std::to_string(partitions());
  expect_page("topics", R"({"sort":"bytes","limit":50})", R"("records":)" + count);
  expect_page("cluster", "{}", R"("in_bucket":)");
  expect_page("groups", R"({"limit":50})", R"("lag":)" + count);
  expect_page("group", R"({"group":"g0","limit":50})", R"("lag":)" + count);
}

INSTANTIATE_TEST_SUITE_P(Gateway, ConsoleCosts, testing::ValuesIn(ShapesUpTo(StoredIn::kPacks)));

}  // namespace
}  // namespace lakestream::server::fixture
