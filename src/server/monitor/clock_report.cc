#include "server/monitor/clock_report.h"

#include <cstdint>
#include <cstdlib>
#include <memory>
#include <optional>
#include <utility>

#include "base/parse_number.h"
#include "base/try.h"
#include "meta/iterators.h"
#include "runtime/background.h"
#include "server/cluster/membership.h"
#include "server/cluster/node_record.h"

namespace lakestream::server {
namespace {

constexpr std::string_view kClockPrefix = "/lakestream/gateway/clocks/";
constexpr std::int64_t kWrongClockMs = 5000;
constexpr Duration kClockPoll = std::chrono::seconds(1);
constexpr Duration kClockReportTimeout = std::chrono::seconds(3);
constexpr Duration kBusySampleInterval = std::chrono::seconds(10);
/// Rare, because each commit makes an idle writer renew its witness in the bucket.
constexpr Duration kIdleSampleInterval = std::chrono::minutes(10);

struct ClockReport {
  MonotonicTime tried;
  std::int64_t offset_ms = 0;                          ///< as of the record
  std::shared_ptr<MetadataSession> session = nullptr;  ///< set while the record exists
};

Task<Status> RenewClockReport(GatewayContext& gateway, OpContext op, std::int32_t id, ClockReport& report) {
  const Clock& clock = gateway.runtime.clock;
  const std::string key = std::string(kClockPrefix) + std::to_string(id);
  LS_CO_ASSIGN(const auto session, co_await gateway.membership.Session(op, NodesPartition()));
  report.session = nullptr;
  LS_CO_TRY(co_await gateway.metadata.Delete(op, NodesPartition(), key));
  const BootTime sent = clock.Boot();
  const Buffer value(std::to_string(ToMillis(clock.Wall())));
  LS_CO_ASSIGN(const WriteAnswer created,
               co_await gateway.metadata.CreateEphemeral(op, NodesPartition(), key, value, session));
  gateway.membership.clock().Sample(created.created_ms, sent);
  report.offset_ms = gateway.membership.clock().OffsetMs();
  report.session = session;
  co_return OkStatus();
}

Task<void> RenewClockReportIfDue(GatewayContext& gateway, OpContext op, ClockReport& report) {
  StoreClock& clock = gateway.membership.clock();
  const std::int32_t id = gateway.membership.view()->self_id;
  const Duration age = gateway.runtime.Now() - report.tried;
  if (id < 0 || gateway.membership.cut_off()) co_return;
  // Joining has sampled the clock, so a record is needed at once only to show a wrong one.
  const bool reported = report.session != nullptr && report.session->ProvablyAlive();
  const bool news = std::abs(clock.OffsetMs() - (reported ? report.offset_ms : 0)) > kWrongClockMs;
  if (!news && age < kIdleSampleInterval && !(age >= kBusySampleInterval && clock.TakeUse())) co_return;
  report.tried = gateway.runtime.Now();
  const OpContext brief = op.WithDeadline(report.tried + kClockReportTimeout);
  (void)co_await RenewClockReport(gateway, brief, id, report);  // the membership reports a store that fails
}

}  // namespace

Task<void> ReportClock(GatewayContext& gateway, OpContext op) {
  const auto report = std::make_shared<ClockReport>(ClockReport{gateway.runtime.Now()});
  return RepeatEvery(gateway.runtime, std::move(op), kClockPoll, [&gateway, report](OpContext each) {
    return RenewClockReportIfDue(gateway, std::move(each), *report);
  });
}

Task<Result<std::vector<std::string>>> FindWrongClocks(MetadataStore& meta, OpContext op) {
  const std::string prefix(kClockPrefix);
  const KeyRange range{NodesPartition(), prefix + "0", prefix + ":"};  // ':' follows '9'
  std::vector<std::string> wrong;
  LS_CO_FOR_EACH(const MetadataRecord& record, IterateRecords(meta, op, range)) {
    const std::optional<std::int64_t> wall_ms = ParseNumber<std::int64_t>(record.value.text());
    if (!wall_ms || *wall_ms < 0 || std::abs(*wall_ms - record.created_ms) <= kWrongClockMs) continue;
    const std::int64_t ahead_s = (*wall_ms - record.created_ms) / 1000;
    wrong.push_back("the clock of gateway " + record.key.substr(prefix.size()) + " is " +
                    std::to_string(std::abs(ahead_s)) + (ahead_s > 0 ? " s ahead of" : " s behind") +
                    " the metadata store's");
  }
  co_return wrong;
}

}  // namespace lakestream::server
