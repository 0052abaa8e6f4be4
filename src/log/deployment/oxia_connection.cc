#include "log/deployment/oxia_connection.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "base/logging.h"
#include "base/try.h"

namespace lakestream {
namespace {

/// Granted to each step even if the one before it used up the time.
constexpr Duration kMinConnectStep = std::chrono::milliseconds(500);
constexpr Duration kFirstReadBackoff = std::chrono::milliseconds(100);

std::string TokenFromEnvironment() {
  const char* const token = std::getenv("LAKESTREAM_OXIA_TOKEN");
  return token == nullptr ? "" : token;
}

Task<Status> ReadOnce(Runtime& runtime, OxiaMetadataStore& store, MonotonicTime deadline) {
  const OpContext context = OpContext().WithDeadline(std::max(deadline, runtime.Now() + kMinConnectStep));
  const std::string key(kDeploymentKey);
  while (true) {
    const Status read = (co_await store.Get(context, Partition::OfKey(key), key)).status();
    if (read.code() != StatusCode::kUnavailable && read.code() != StatusCode::kDeadlineExceeded) co_return read;
    LS_CO_TRY(store.Divergence());
    const Status slept = co_await SleepFor(runtime, context, kFirstReadBackoff);
    if (slept.ok()) continue;
    co_return Unavailable(
        "Oxia reported its shards, but a shard leader does not respond; check that a majority of the servers is up "
        "and that their public addresses are reachable from this host")
        .With("cause", read.message());
  }
}

}  // namespace

bool UsesTls(const OxiaConnectionOptions& options) {
  return options.tls || !options.ca_file.empty() || !options.cert_file.empty() || !options.key_file.empty() ||
         !options.server_name.empty();
}

bool SendsToken(const OxiaConnectionOptions& options) {
  return !options.token_file.empty() || !TokenFromEnvironment().empty();
}

Duration FailoverTimeout(const OxiaConnectionOptions& options) {
  return 3 * std::min<Duration>(options.connect_timeout, std::chrono::hours(24));
}

Task<Result<std::unique_ptr<OxiaMetadataStore>>> OpenOxia(Runtime& runtime, std::string url,
                                                          OxiaConnectionOptions options, MonotonicTime deadline,
                                                          OnFailover on_failover) {
  if (options.connect_timeout <= Duration::zero() || options.request_timeout <= Duration::zero()) {
    co_return InvalidArgument("oxia.connect_timeout and oxia.request_timeout must be greater than 0");
  }
  LS_CO_ASSIGN(OxiaOptions oxia, ParseOxiaUrl(url));
  oxia.tls = UsesTls(options);
  oxia.ca_file = options.ca_file;
  oxia.cert_file = options.cert_file;
  oxia.key_file = options.key_file;
  oxia.server_name = options.server_name;
  oxia.token_file = options.token_file;
  if (options.token_file.empty()) oxia.token = TokenFromEnvironment();
  oxia.connect_timeout = std::max<Duration>(deadline - runtime.Now(), kMinConnectStep);
  oxia.failover_timeout = FailoverTimeout(options);
  oxia.request_timeout = options.request_timeout;
  Result<std::unique_ptr<OxiaMetadataStore>> store =
      co_await OpenOxiaMetadataStore(runtime, OpContext(), std::move(oxia));
  if (!store.ok()) co_return store.status().With("url", url);
  if (on_failover == OnFailover::kWait) deadline = runtime.Now() + FailoverTimeout(options);
  const Status read = co_await ReadOnce(runtime, **store, deadline);
  if (read.ok()) co_return store;
  const OpContext brief = OpContext().WithDeadline(runtime.Now() + kMinConnectStep);
  const Status stopped = co_await (*store)->Stop(brief);
  if (!stopped.ok()) LogMessage(LogLevel::kInfo, "the Oxia client did not stop cleanly", stopped);
  co_return read.With("url", url);
}

}  // namespace lakestream
