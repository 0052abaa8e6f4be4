#include "server/testing/cost_fixture.h"

#include <algorithm>
#include <cstring>
#include <fstream>
#include <iostream>
#include <iterator>
#include <sstream>

#include "api/engine_access.h"
#include "log/upkeep/rounds.h"
#include "server/gateway.h"

namespace lakestream::server::fixture {
namespace {

constexpr const char* kBudgetFile = LAKESTREAM_SOURCE_DIR "/src/server/testing/budgets.txt";

struct BudgetColumn {
  const char* name;
  std::int64_t sim::StoreCost::* count;
  std::int64_t unit = 1;
};

constexpr BudgetColumn kBudgetColumns[] = {
    {"GETs", &sim::StoreCost::gets},
    {"KiB", &sim::StoreCost::fetched_bytes, 1024},
    {"other requests", &sim::StoreCost::other_requests},
    {"trips to the bucket", &sim::StoreCost::bucket_trips},
    {"metadata calls", &sim::StoreCost::metadata_calls},
    {"trips to the metadata store", &sim::StoreCost::metadata_trips},
    {"milliseconds", &sim::StoreCost::millis},
};

std::string NameOfPlace(StoredIn place) {
  return place == StoredIn::kPacks ? "packs" : place == StoredIn::kObjects ? "objects" : "parquet";
}

/// The rest of the row that begins with these words. Empty if there is none.
Strings FindBudgets(const Strings& key) {
  std::ifstream file(kBudgetFile);
  for (std::string line; std::getline(file, line);) {
    std::istringstream text(line);
    const Strings words(std::istream_iterator<std::string>(text), {});
    const auto [unmatched, rest] = std::ranges::mismatch(key, words);
    if (unmatched == key.end()) return {rest, words.end()};
  }
  return {};
}

}  // namespace

void PrintTo(const TopicShape& shape, std::ostream* out) {
  *out << shape.partitions << "_" << NameOfPlace(shape.stored_in);
}

std::vector<TopicShape> ShapesUpTo(StoredIn last) {
  std::vector<TopicShape> shapes;
  for (const StoredIn place : {StoredIn::kPacks, StoredIn::kObjects, StoredIn::kParquet}) {
    if (place <= last) shapes.insert(shapes.end(), {{1, place}, {300, place}});
  }
  return shapes;
}

CostTest::CostTest() : GatewayTest(1) {
  const bool staged = GetParam().stored_in == StoredIn::kPacks;
  client.CreateTopic("t", partitions(), {{"lakestream.staging", staged ? "true" : "false"}});
}

TestGateway& CostTest::StartDistant() {
  TestGateway& added = Add().UseDistantStores();
  added.maintenance = false;
  added.Start();
  Advance(5s);
  return added;
}

void CostTest::Restart() {
  gateway.Stop();
  client = gateway.Start().Connect();
  Advance(5s);
  Require(client.DescribeTopic("t").error_code);
}

void CostTest::Store(TestGateway& through) {
  Advance(3s);
  Require(StoredKeys(".pack@") == 0, "all staged records are packed");
  if (GetParam().stored_in != StoredIn::kParquet) return;
  Require(RepackAll(world(), through) > 0, "there are records to repack");
}

std::int64_t RepackAll(SharedWorld& world, TestGateway& through) {
  Deployment& deployment = DeploymentOf(through.process().catalog());
  CompactorOptions options = ForRemoteStore(deployment.DefaultCompactorOptions());
  options.plan.small_range_cost = 0;
  options.plan.settle_time = options.plan.idle_close = 0s;
  options.plan.defer_shared = false;
  const std::unique_ptr<Compactor> compactor = deployment.MakeCompactor(options).value();
  CompactionRound round;
  const LogGroups logs(deployment.catalog(), {}, [](const Status& damage) { ADD_FAILURE() << damage.ToString(); });
  const CompactionTold ignore = [](const NamedLog& /*log*/, const CompactionOutcome& /*outcome*/) {};
  const Status repacked = world.scheduler.Run(CompactAll(*compactor, OpContext(), logs, true, ignore, round));
  const Status stopped = world.scheduler.Run(compactor->Stop(OpContext()));
  Require(repacked.ok() && stopped.ok(), "the records are repacked");
  return round.totals.compacted;
}

std::int64_t CostTest::WallMs() { return ToMillis(world().scheduler.runtime().clock.Wall()); }

Buffer CostTest::RandomBatch(int records, kafka::BatchProducer producer) {
  static constexpr std::size_t kValueBytes = 1000;
  // A draw of the scheduler for each word would take most of a test's time.
  std::uint64_t state = world().scheduler.Stream("values").Below(UINT64_MAX) | 1;
  kafka::BatchBuilder builder(Compression::kNone, producer);
  for (int i = 0; i < records; ++i) {
    char value[kValueBytes];
    for (std::size_t at = 0; at < kValueBytes; at += sizeof state) {
      state ^= state << 13;
      state ^= state >> 7;
      state ^= state << 17;
      std::memcpy(value + at, &state, sizeof state);
    }
    Require(builder.Append(WallMs(), std::nullopt, std::string_view(value, kValueBytes)).ok(), "the record fits");
  }
  return builder.Finish().value();
}

std::string CostTest::ConsoleView(const std::string& name, const std::string& arguments) {
  Gateway& served = gateway.process().gateway();
  sim::SimulatedConnection connection(0, "User:admin");
  RequestContext context(connection.session, served.router().authorizer(), OpContext(), [] {});
  HttpRequest request;
  request.method = "POST";
  request.segments = {"ui", "api", name};
  request.headers = {{"x-lakestream-console", "1"}};
  request.body = arguments;
  const HttpResponse response = world().scheduler.Run(served.http_router().Handle(context, request)).value();
  Require(response.status == 200, "the view " + name + ", but got " + response.body);
  return response.body;
}

sim::StoreCost CostTest::Usual(TestGateway& measured, const std::function<void()>& operation, Duration pause) {
  std::vector<sim::StoreCost> runs(9);
  for (sim::StoreCost& run : runs) {
    Advance(pause);
    run = measured.Measure(operation);
  }
  sim::StoreCost median;
  for (const BudgetColumn& column : kBudgetColumns) {
    std::ranges::sort(runs, {}, column.count);
    median.*column.count = runs[runs.size() / 2].*column.count;
  }
  return median;
}

void CostTest::ExpectBudget(const std::string& operation, const sim::StoreCost& cost) {
  const Strings key = {operation, std::to_string(partitions()), NameOfPlace(GetParam().stored_in)};
  std::vector<std::int64_t> counts;
  std::cout << "cost: " << key[0] << " " << key[1] << " " << key[2];
  for (const BudgetColumn& column : kBudgetColumns) {
    std::cout << " " << counts.emplace_back((cost.*column.count + column.unit - 1) / column.unit);
  }
  std::cout << '\n';
  const Strings budgets = FindBudgets(key);
  ASSERT_EQ(budgets.size(), counts.size()) << operation << " needs a row in " << kBudgetFile;
  for (std::size_t i = 0; i < counts.size(); ++i) {
    if (budgets[i] == "-") continue;
    const std::int64_t budget = std::stoll(budgets[i]);
    const std::string what = operation + ": " + kBudgetColumns[i].name;
    EXPECT_LE(counts[i], budget) << what << " exceed their budget in " << kBudgetFile;
    EXPECT_LE(budget, counts[i] + counts[i] / 10 + 1)
        << what << " fell to " << counts[i] << ", so lower their budget in " << kBudgetFile;
  }
}

}  // namespace lakestream::server::fixture
