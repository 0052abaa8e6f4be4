#include "cli/commands/cost.h"

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <set>

#include "base/bucket_service.h"
#include "base/try.h"
#include "base/words.h"
#include "cli/byte_source.h"
#include "cli/command.h"
#include "cli/cost_tree.h"
#include "cli/exit_code.h"
#include "cli/tree_text.h"
#include "cli/usage_report.h"
#include "iceberg/admin/table_admin.h"
#include "log/deployment/journal_factory.h"
#include "log/upkeep/log_groups.h"
#include "metrics/metrics_text.h"
#include "metrics/process_requests.h"
#include "model/cleaning.h"
#include "model/price_lists.h"
#include "runtime/wait.h"

namespace lakestream {
namespace {

/// More than what a process serves, by far.
constexpr std::uint64_t kMostBytes = std::uint64_t{16} << 20;

Result<model::ProcessRequests> ReadProcess(const std::string& file) {
  LS_ASSIGN(const ByteSource source, OpenFileSource(file));
  if (source.size > kMostBytes) {
    return InvalidArgument("file is too large to be a metrics page").With("bytes", source.size).With("file", file);
  }
  LS_ASSIGN(const Buffer bytes, source.fetch(0, source.size));
  const Result<std::vector<MetricSample>> samples = ParseMetricsText(bytes.text());
  if (!samples.ok()) return samples.status().With("file", file);
  const Result<model::ProcessRequests> process = RequestsOf(*samples);
  if (!process.ok()) return process.status().With("file", file);
  return process;
}

model::StorePrices PricesOf(const CostOptions& options, const model::StorePrices& defaults) {
  const model::StorePrices list = options.prices.value_or(defaults);
  return {options.put_price.value_or(list.per_1000_puts), options.get_price.value_or(list.per_1000_gets),
          options.storage_price.value_or(list.per_gb_month)};
}

Result<JsonValue> OfProcesses(const CostOptions& options) {
  std::vector<model::ProcessRequests> processes;
  for (const std::string& file : options.metrics) {
    LS_ASSIGN(model::ProcessRequests process, ReadProcess(file));
    processes.push_back(std::move(process));
  }
  return RequestCostTree(processes, PricesOf(options, model::StorePrices()));
}

Result<std::set<LogId>> LogsCompactedByKey(Deployment& deployment) {
  std::set<LogId> logs;
  LogGroups groups(deployment.catalog(), {}, [](const Status&) {});
  while (true) {
    LS_ASSIGN(const std::vector<NamedLog> group, Wait(groups.Next(OpContext())));
    if (group.empty()) return logs;
    for (const NamedLog& log : group) {
      const std::optional<model::CleaningRules> rules = model::ParseCleaningRules(log.stream->properties);
      if (rules && rules->enabled) logs.insert(log.log());
    }
  }
}

Result<UsageReport> ReportUsage(Runtime& runtime, Deployment& deployment) {
  UsageReport report;
  const CollectorOptions collector = deployment.DefaultCollectorOptions();
  const std::chrono::milliseconds current(GraceMsAt(deployment.record(), ToMillis(runtime.clock.Wall())));
  report.grace = collector.allow_short_grace ? current : collector.grace;
  const Duration wait = report.grace < collector.grace ? WaitOfShortGrace(report.grace) : report.grace;
  LS_ASSIGN(const std::set<LogId> keyed, LogsCompactedByKey(deployment));
  LS_ASSIGN(report.usage, Wait(MeasureUsage(runtime, deployment.metadata(), deployment.wal(), deployment.compacted(),
                                            OpContext(), report.grace, wait, keyed)));
  report.volumes = deployment.stats().disk.volumes;
  if (!report.volumes.empty()) report.backlog = Wait(MeasureBacklog(deployment.metadata(), OpContext()));
  for (const Volume& volume : report.volumes) {
    if (volume.store != Volume::Store::kMetadata) continue;
    std::error_code error;
    const std::uintmax_t bytes = std::filesystem::file_size(volume.directory + "/data.mdb", error);
    if (!error) report.metadata_bytes = static_cast<std::int64_t>(bytes);
  }
  return report;
}

/// A table that cannot be measured must not hide the rest.
JsonValue CostOfTables(Environment& environment, Deployment& deployment, const model::StorePrices& prices) {
  JsonValue list = JsonValue::Array();
  const auto records = Wait(iceberg::ListTableRecords(deployment.metadata(), OpContext(), ""));
  if (!records.ok()) {
    environment.Warn("tables are left out: " + records.status().ToString());
    return list;
  }
  iceberg::TopicTables tables(environment.runtime(), deployment.options());
  for (const iceberg::TableRecord& record : *records) {
    const Result<iceberg::TableSpace> space = iceberg::MeasureTable(tables, record);
    if (space.ok()) list.Append(TableCostTree(record.name, space->objects, space->bytes, prices));
    if (!space.ok()) environment.Warn("a table is left out: " + space.status().With("table", record.name).ToString());
  }
  return list;
}

/// The names in JSON are frozen; the text has plainer ones.
JsonValue WithTextNames(JsonValue tree) {
  static const StringMap kNames = {{"usd_a_month", "usd_per_month"},
                                   {"usd_an_hour", "usd_per_hour"},
                                   {"a_second", "per_second"},
                                   {"written_by", "cost_of_writing"},
                                   {"bytes_of_no_stream", "unattributed_bytes"}};
  for (JsonValue& item : tree.items) item = WithTextNames(std::move(item));
  for (JsonMember& member : tree.members) {
    for (const auto& [json, text] : kNames) {
      if (member.name == json) member.name = text;
    }
    member.value = WithTextNames(std::move(member.value));
  }
  return tree;
}

/// Without --json, sets `usage_text` instead of adding the usage to the tree.
Result<JsonValue> OfDeployment(Environment& environment, const CostOptions& options, std::string* usage_text) {
  LS_ASSIGN(Deployment * deployment, environment.OpenToRead());
  LS_ASSIGN(const SpaceSummary space, Wait(SummarizeSpace(deployment->metadata(), deployment->wal(), deployment->compacted(),
                                                         deployment->catalog(), OpContext())));
  const DeploymentOptions& stores = deployment->options();
  const model::StorePrices prices = PricesOf(options, model::PriceListOf(stores.wal_url, stores.compacted_url).prices);
  JsonValue tree = SpaceCostTree(space, prices);
  if (IsBucketUrl(stores.metadata_url)) {
    LS_ASSIGN(const JournalSpace journal, Wait(MeasureJournal(environment.runtime(), stores)));
    tree.Add("journal", JournalCostTree(journal.objects, journal.bytes, prices));
  }
  JsonValue tables = CostOfTables(environment, *deployment, prices);
  if (!tables.items.empty()) tree.Add("tables", std::move(tables));
  const Result<UsageReport> usage = ReportUsage(environment.runtime(), *deployment);
  if (usage.status().code() == StatusCode::kCorrupt) {
    environment.Warn("garbage collection deletes nothing while a record is unreadable; run \"lakestream fsck\"");
    return tree;
  }
  LS_TRY(usage.status());
  if (options.json) tree.Add("space", usage->Json());
  *usage_text = usage->Text();
  return tree;
}

}  // namespace

int RunCost(Environment& environment, const CostOptions& options) {
  std::string usage;
  const Result<JsonValue> tree = options.metrics.empty() ? OfDeployment(environment, options, &usage) : OfProcesses(options);
  if (!tree.ok()) {
    PrintError(tree.status());
    return ExitCodeFor(tree.status().code());
  }
  environment.out().Write(options.json ? DumpJson(*tree) + "\n" : TreeText(WithTextNames(*tree)) + usage);
  return kExitOk;
}

void DefineCost(Command& root) {
  Command& command = root.Subcommand("cost", "Show what takes space, and estimate the monthly cost");
  command.Details(
      "Shows why a deployment's objects are stored, when they will be deleted, and what they cost. With --metrics, "
      "estimates the request cost of running processes instead. Prices default to those of the deployment's cloud, "
      "and otherwise to S3 Standard in us-east-1.");
  command.Examples(
      "  lakestream cost\n"
      "  curl -s http://127.0.0.1:9464/metrics | lakestream cost --metrics -\n");
  CostOptions& options = command.Runs(RunCost);
  command.Text("--metrics", &options.metrics, "A saved metrics page, or \"-\" for standard input; may be repeated")
      .Repeated()
      .Value("FILE");
  const auto price = [&command](const char* name, std::optional<double>* target, const char* help) {
    const auto store = [target](const std::string& text) {
      const std::optional<double> dollars = ParseFraction(text, 0, 1e6);
      if (!dollars) return InvalidArgument("must be a price in US dollars from 0 to 1000000");
      *target = *dollars;
      return OkStatus();
    };
    command.Custom(name, store, help).Value("USD");
  };
  const auto choose = [&options](const std::string& id) {
    const auto list = std::ranges::find(model::kPriceLists, id, &model::PriceList::id);
    if (list == model::kPriceLists.end()) return InvalidArgument("must be s3, azure or gcs");
    options.prices = list->prices;
    return OkStatus();
  };
  command.Custom("--prices", choose, "The price list: s3, azure or gcs").Value("NAME");
  price("--put-price", &options.put_price, "Per 1,000 write or list requests (default: 0.005)");
  price("--get-price", &options.get_price, "Per 1,000 read requests (default: 0.0004)");
  price("--storage-price", &options.storage_price, "Per GB-month (default on S3: 0.023)");
  command.Flag("--json", &options.json, "Print one JSON object");
  command.CommonFlags();
}

}  // namespace lakestream
