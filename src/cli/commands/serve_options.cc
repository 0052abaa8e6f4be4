#include <algorithm>
#include <memory>

#include "base/try.h"
#include "cli/command.h"
#include "cli/commands/serve.h"

namespace lakestream {
namespace {

constexpr std::int32_t kKafkaPort = 9092;

Status AddListener(ServeOptions& options, const std::string& text) {
  LS_ASSIGN(server::Endpoint endpoint, server::ParseEndpoint(text));
  if (std::ranges::count(options.listen, endpoint.protocol, &server::Endpoint::protocol) > 0) {
    return InvalidArgument("must name a different protocol each time");
  }
  options.listen.push_back(std::move(endpoint));
  return OkStatus();
}

Status AddSetting(ServeOptions& options, const std::string& text) {
  const std::size_t equals = text.find('=');
  if (equals == 0 || equals == std::string::npos) return InvalidArgument("must be NAME=VALUE");
  options.settings[text.substr(0, equals)] = text.substr(equals + 1);
  return OkStatus();
}

Status PairAdvertised(ServeOptions& options, const std::vector<std::string>& advertised) {
  if (!advertised.empty() && advertised.size() != options.listen.size()) {
    return InvalidArgument("give one --advertise for each --listen, in the same order");
  }
  for (std::size_t i = 0; i < advertised.size(); ++i) {
    const server::SecurityProtocol protocol = options.listen[i].protocol;
    Result<server::Endpoint> endpoint = server::ParseEndpoint(advertised[i], protocol);
    if (!endpoint.ok()) return InvalidArgument("--advertise " + std::string(endpoint.status().message()));
    if (endpoint->protocol != protocol) return InvalidArgument("--advertise must have the protocol of its --listen");
    if (endpoint->host == "0.0.0.0" || endpoint->host == "::") {
      return InvalidArgument("--advertise must be an address that clients can connect to");
    }
    options.advertise.push_back(*std::move(endpoint));
  }
  return OkStatus();
}

}  // namespace

void DefineServe(Command& root) {
  Command& command = root.Subcommand("serve", "Serve Kafka clients");
  command.Details(
      "Creates the deployment if needed, and runs maintenance. Gateways on the same deployment form one cluster. "
      "SIGTERM or SIGINT hands partitions and groups to the other gateways and stops this one. Metrics and health are "
      "at http://127.0.0.1:9464/metrics and /health unless --metrics is given.");
  command.Examples(
      "  lakestream serve\n"
      "  lakestream serve --listen 127.0.0.1:19092 --set num.partitions=4\n"
      "  lakestream serve --deployment lake.toml --listen SASL_SSL://0.0.0.0:9093\n");
  ServeOptions& options = command.Runs(RunServe);
  const auto advertised = std::make_shared<std::vector<std::string>>();
  command
      .Custom(
          "--listen", [&options](const std::string& text) { return AddListener(options, text); },
          "Where to listen (default: 127.0.0.1:9092). Prefix SSL://, SASL_SSL:// or SASL_PLAINTEXT:// for a secure "
          "listener; repeat for several protocols")
      .Value("HOST:PORT")
      .Repeated();
  command.Text("--advertise", advertised.get(), "The address that clients are told to use (default: that of --listen)")
      .Value("HOST:PORT")
      .Repeated();
  command
      .Custom(
          "--set", [&options](const std::string& text) { return AddSetting(options, text); },
          "A gateway setting; overrides the [gateway] table of the configuration")
      .Value("NAME=VALUE")
      .Repeated();
  command.Flag("--allow-unauthenticated", &options.allow_unauthenticated,
               "Allow a listener without authentication beyond loopback");
  command.Flag("--no-maintenance", &options.no_maintenance,
               "Leave compaction, retention and garbage collection to other processes");
  command.DeploymentFlag();
  command.MetricsFlag();
  command.LoggingFlags(LogLevel::kInfo);
  command.Check([&command, &options, advertised] {
    options.common = command.common();
    if (options.listen.empty())
      options.listen.push_back({server::SecurityProtocol::kPlaintext, "127.0.0.1", kKafkaPort});
    return PairAdvertised(options, *advertised);
  });
}

}  // namespace lakestream
