#include "log/doctor/ursa_checks.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <string>
#include <vector>

#include "base/try.h"
#include "codec/utf8.h"
#include "format/catalog_records.h"
#include "format/metadata_record.h"
#include "log/deployment/store_match.h"
#include "log/key_ranges.h"
#include "meta/iterators.h"

namespace lakestream {
namespace {

void ReportStoreEvidence(const StoreEvidence& evidence, Checklist& list) {
  std::vector<std::string_view> matched;
  std::vector<std::string_view> unused;
  (evidence.catalog ? matched : unused).emplace_back("catalog");
  (evidence.wal ? matched : unused).emplace_back("wal");
  (evidence.compacted ? matched : unused).emplace_back("compacted");
  if (matched.empty()) return list.Add("stores_match", Health::kSkipped, "there is no log to compare yet");
  std::string detail = fmt::format("the index matches: {}", fmt::join(matched, ", "));
  if (!unused.empty())
    detail += fmt::format("; not checked, since it refers to nothing there: {}", fmt::join(unused, ", "));
  list.Add("stores_match", Health::kOk, detail);
}

/// The config key of a stream whose name this project cannot parse; empty if there is none.
Task<Result<std::string>> FindUnaddressableStream(MetadataStore& meta, OpContext context) {
  LS_CO_FOR_EACH(const std::string& key, IterateKeys(meta, context, InAllShards(AllStreamConfigKeys()))) {
    if (ClassifyKey(key).kind == RecordKind::kUnknown && !key.starts_with("/admin/streams/_tablecatalogs/"))
      co_return key;
  }
  co_return std::string();
}

}  // namespace

Task<void> CheckUrsaDeployment(DeploymentStores& stores, OpContext context, Checklist& list) {
  const Result<StoreEvidence> evidence = co_await CheckStoresMatch(stores.metadata(), stores.roots(), context);
  if (evidence.ok()) {
    ReportStoreEvidence(*evidence, list);
  } else if (stores.foreign()) {
    list.Fail("stores_match", evidence.status(), "copy the four locations from Ursa's configuration");
  } else {
    list.Fail("stores_match", evidence.status(),
              "stop Lakestream's processes, copy the four locations from Ursa's configuration, and run \"lakestream "
              "adopt\" again, which corrects the deployment");
  }
  if (evidence.ok() && stores.record().maintenance && !stores.record().takeover_confirmed) {
    list.Add("takeover", Health::kWarning, "made by an earlier release, so Ursa's streams are not trimmed",
             "see \"lakestream retain --dry-run\", and repeat \"lakestream adopt --maintenance on\", after which "
             "their expired records are deleted");
  }
  const Result<std::string> key = co_await FindUnaddressableStream(stores.metadata(), context);
  if (!key.ok()) co_return list.Fail("namespaces", key.status(), "check that every shard has a leader");
  if (key->empty()) co_return;
  list.Add("namespaces", Health::kWarning, "Lakestream cannot address " + Printable(*key),
           "keep using Ursa for that stream; it is not listed, compacted or trimmed here");
}

}  // namespace lakestream
