#include <algorithm>
#include <array>
#include <bit>
#include <limits>
#include <optional>
#include <string>
#include <vector>

#include "base/try.h"
#include "base/words.h"
#include "cli/command.h"
#include "cli/rule_files.h"
#include "runtime/wait.h"
#include "server/quotas/quota_apis.h"
#include "server/quotas/quota_store.h"

namespace lakestream {
namespace {

using server::QuotaEntity;
using server::QuotaTable;

constexpr std::string_view kDefaultEntity = "<default>";

struct EntityPart {
  const char* field;
  const char* type;  ///< in Kafka's API, and as a flag
  std::optional<std::string> QuotaEntity::* name;
};
constexpr std::array<EntityPart, 3> kEntityParts = {{{"user", "user", &QuotaEntity::user},
                                                     {"client_id", "client-id", &QuotaEntity::client_id},
                                                     {"ip", "ip", &QuotaEntity::ip}}};

struct QuotaOptions : RuleChangeOptions {
  QuotaEntity entity;  ///< as it was typed
  std::vector<std::string> quotas;
};

/// Validates the quota as AlterClientQuotas does, and adds it.
Status DeclareQuota(const QuotaEntity& typed, const std::string& quota, std::string_view rate_text, QuotaTable& table) {
  const std::optional<std::int64_t> whole = ParseWholeNumber(rate_text);
  const std::optional<double> rate =
      whole ? static_cast<double>(*whole) : ParseFraction(rate_text, 0, std::numeric_limits<double>::max());
  if (!rate) return InvalidArgument("a rate must be a positive number, without a unit").With("got", rate_text);
  kafka::protocol::DescribeClientQuotasResponse::EntryData entry;
  for (const EntityPart& part : kEntityParts) {
    const std::optional<std::string>& name = typed.*part.name;
    if (name) entry.entity.push_back({part.type, name == kDefaultEntity ? std::nullopt : name});
  }
  entry.values.push_back({quota, std::bit_cast<std::int64_t>(*rate)});
  QuotaTable one;
  for (const Status& refused : server::AddDescribedQuotas(entry, one)) LS_TRY(refused);
  const auto& [entity, rates] = *one.begin();
  const auto kind = static_cast<std::size_t>(std::ranges::max_element(rates) - rates.begin());
  double& declared = table[entity][kind];
  if (declared != 0 && declared != *rate) return InvalidArgument("the quota has two rates").With("quota", quota);
  declared = *rate;
  return OkStatus();
}

/// The quotas of `table` that `other` does not have at the same rate.
JsonValue QuotasMissingIn(const QuotaTable& other, const QuotaTable& table) {
  JsonValue rows = JsonValue::Array();
  for (const auto& [entity, rates] : table) {
    const auto found = other.find(entity);
    for (std::size_t kind = 0; kind < rates.size(); ++kind) {
      if (rates[kind] == 0 || (found != other.end() && found->second[kind] == rates[kind])) continue;
      JsonValue& row = rows.items.emplace_back(JsonValue::Object());
      for (const EntityPart& part : kEntityParts) {
        const std::optional<std::string>& name = entity.*part.name;
        row.Add(part.field, name ? JsonValue::String(name->empty() ? kDefaultEntity : *name) : JsonValue::Null());
      }
      row.Add("quota", JsonValue::String(server::kQuotaNames[kind])).Add("rate", server::QuotaRateJson(rates[kind]));
    }
  }
  return rows;
}

Result<QuotaTable> ReadStoredQuotas(server::QuotaStore& store) {
  LS_TRY(Wait(store.Refresh(OpContext())));
  return store.table() != nullptr ? *store.table() : QuotaTable();
}

/// Sets or removes the quotas that `given` has.
Status ChangeQuotas(Environment& environment, const QuotaOptions& options, const QuotaTable& given, bool removes) {
  LS_ASSIGN(Deployment * deployment, options.dry_run ? environment.OpenToRead() : environment.Open(false));
  server::QuotaStore store(environment.runtime(), deployment->metadata());
  RuleChange change;
  const auto apply = [&](QuotaTable& table) {
    const QuotaTable before = table;
    if (options.prune) table.clear();
    for (const auto& [entity, rates] : given) {
      for (std::size_t kind = 0; kind < rates.size(); ++kind) {
        if (rates[kind] != 0) table[entity][kind] = removes ? 0 : rates[kind];
      }
      if (table[entity] == server::QuotaRates()) table.erase(entity);
    }
    change = {QuotasMissingIn(before, table), QuotasMissingIn(table, before)};
  };
  // An update would replace a damaged record, which only --prune asks for.
  Result<QuotaTable> table = ReadStoredQuotas(store);
  if (options.prune && table.status().code() == StatusCode::kCorrupt) table = QuotaTable();
  LS_TRY(table.status());
  apply(*table);
  if (removes && change.removed.items.empty()) return NotFound("no such quota; see \"lakestream quota list\"");
  const Status stored = options.dry_run ? EncodeQuotas(*table).status() : Wait(store.Update(OpContext(), apply));
  return ReportRuleChange(environment, options, "quota", change, stored);
}

Status ListQuotas(Environment& environment, const QuotaOptions& options) {
  LS_ASSIGN(Deployment * deployment, environment.OpenToRead());
  server::QuotaStore store(environment.runtime(), deployment->metadata());
  LS_ASSIGN(const QuotaTable table, ReadStoredQuotas(store));
  PrintRules(environment, "quotas", QuotasMissingIn({}, table), options.json);
  return OkStatus();
}

Status AddQuotas(Environment& environment, const QuotaOptions& options) {
  QuotaTable given;
  for (const std::string& pair : options.quotas) {
    const std::size_t equals = pair.find('=');
    if (equals == std::string::npos) return UsageError("a quota must have the form NAME=RATE", "quota add");
    LS_TRY(DeclareQuota(options.entity, pair.substr(0, equals), pair.substr(equals + 1), given));
  }
  return ChangeQuotas(environment, options, given, false);
}

Status RemoveQuotas(Environment& environment, const QuotaOptions& options) {
  QuotaTable given;
  for (const std::string& quota : options.quotas) LS_TRY(DeclareQuota(options.entity, quota, "1", given));
  if (given.empty()) {
    const std::string_view any = server::kQuotaNames[options.entity.ip ? server::kConnectionQuota : 0];
    LS_TRY(DeclareQuota(options.entity, std::string(any), "1", given));
    given.begin()->second.fill(1);
  }
  return ChangeQuotas(environment, options, given, true);
}

Status ApplyQuotas(Environment& environment, const QuotaOptions& options) {
  QuotaTable given;
  LS_TRY(ReadRuleFile(options.file, [&given](JsonFields& fields) -> Status {
    QuotaEntity entity;
    for (const EntityPart& part : kEntityParts) {
      LS_ASSIGN(entity.*part.name, fields.TakeOptionalString(part.field));
    }
    LS_ASSIGN(const std::string quota, fields.TakeString("quota"));
    const JsonValue rate = fields.Take("rate").value_or(JsonValue::Null());
    return DeclareQuota(entity, quota, rate.text.empty() ? DumpJson(rate) : rate.text, given)
        .With("file", fields.object());
  }));
  return ChangeQuotas(environment, options, given, false);
}

template <Status (*kRun)(Environment&, const QuotaOptions&)>
int RunQuotaCommand(Environment& environment, const QuotaOptions& options) {
  return Ended(kRun(environment, options));
}

void QuotaEntityFlags(Command& command, QuotaOptions& options) {
  QuotaEntity& entity = options.entity;
  command.Text("--user", &entity.user, "A user, or '<default>' for each without a quota").Value("NAME");
  command.Text("--client-id", &entity.client_id, "A client ID, or '<default>'").Value("NAME");
  command.Text("--ip", &entity.ip, "An address, or '<default>'").Value("ADDRESS");
  options.AddFlags(command);
  command.Check(
      [&entity] { return entity == QuotaEntity() ? InvalidArgument("give --user, --client-id or --ip") : OkStatus(); });
}

}  // namespace

void DefineQuota(Command& root) {
  Command& quota = root.Subcommand("quota", "Manage the rate limits of Kafka clients");
  quota.Details("Works on the stores. Gateways apply a change within 5 seconds, each to its own clients.");
  quota.Examples("  lakestream quota list\n");
  quota.Hints({{"ls", "list"}, {"set", "add"}, {"delete", "remove"}, {"rm", "remove"}});

  Command& list = quota.Subcommand("list", "List the quotas");
  list.Examples("  lakestream quota list --json > quotas.json\n");
  list.Flag("--json", &list.Runs(RunQuotaCommand<ListQuotas>).json, "Print a JSON array that \"quota apply\" reads");
  list.CommonFlags();

  Command& add = quota.Subcommand("add", "Add quotas, or change their rates");
  add.Details(
      "Users and client IDs take producer_byte_rate, consumer_byte_rate, request_percentage and "
      "controller_mutation_rate. Addresses take connection_creation_rate.");
  add.Examples("  lakestream quota add --user shop producer_byte_rate=1048576\n");
  QuotaOptions& adding = add.Runs(RunQuotaCommand<AddQuotas>);
  add.Text("QUOTA", &adding.quotas, "NAME=RATE").Required();
  QuotaEntityFlags(add, adding);

  Command& remove = quota.Subcommand("remove", "Remove quotas");
  remove.Examples("  lakestream quota remove --user shop\n");
  QuotaOptions& removal = remove.Runs(RunQuotaCommand<RemoveQuotas>);
  remove.Text("QUOTA", &removal.quotas, "The name of a quota (default: all)");
  QuotaEntityFlags(remove, removal);

  Command& apply = quota.Subcommand("apply", "Set the quotas of a file, in one atomic step");
  apply.Examples("  lakestream quota apply quotas.json --prune --dry-run\n");
  apply.Runs(RunQuotaCommand<ApplyQuotas>).AddApplyFlags(apply);
}

}  // namespace lakestream
