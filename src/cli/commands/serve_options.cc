#include <memory>

#include "cli/command.h"
#include "cli/commands/serve.h"
#include "model/config_value.h"

namespace lakestream {
namespace {

/// The flags that stand for a setting.
struct ServeFlags {
  std::vector<std::string> listen;
  std::vector<std::string> advertise;
  std::string http;
  bool allow_unauthenticated = false;
  bool no_maintenance = false;

  void ApplyTo(ServeOptions& options) const {
    std::map<std::string, std::string>& settings = options.settings.flags;
    if (!listen.empty()) settings["listeners"] = model::JoinList(listen);
    if (!advertise.empty()) settings["advertised.listeners"] = model::JoinList(advertise);
    if (!http.empty()) settings["http.address"] = http;
    if (allow_unauthenticated) settings["allow.unauthenticated"] = "true";
    if (no_maintenance) settings["maintenance.enable"] = "false";
    if (options.common.metrics) settings["metrics.address"] = options.common.metrics->ToString();
  }
};

}  // namespace

void DefineServe(Command& root) {
  Command& command = root.Subcommand("serve", "Serve Kafka clients");
  command.Details(
      "Creates the deployment if needed, and runs maintenance. Gateways on the same deployment form one cluster. "
      "SIGTERM or SIGINT hands partitions and groups to the other gateways and stops this one. Metrics and health are "
      "at http://127.0.0.1:9464/metrics, /health and /ready unless --metrics is given. The settings are listed in "
      "docs/reference/configuration.md.");
  command.Examples(
      "  lakestream serve\n"
      "  lakestream serve s3://bucket/prefix\n"
      "  lakestream serve --listen 127.0.0.1:19092 --set num.partitions=4\n"
      "  lakestream serve --deployment lake.toml --config server.properties\n");
  ServeOptions& options = command.Runs(RunServe);
  const auto flags = std::make_shared<ServeFlags>();
  command
      .Text("--listen", &flags->listen,
            "Where to listen (default: 127.0.0.1:9092). Prefix SSL://, SASL_SSL:// or SASL_PLAINTEXT:// for a secure "
            "listener; repeat for several")
      .Value("HOST:PORT")
      .Repeated();
  command.Text("--advertise", &flags->advertise, "The address that clients are told to use (default: that of --listen)")
      .Value("HOST:PORT")
      .Repeated();
  command
      .Text("--http", &flags->http,
            "Where to serve the console, schema registry and Iceberg catalog, or off (default: 127.0.0.1:9465)")
      .Value("[HOST:]PORT");
  options.settings.AddFlags(command);
  command.Flag("--allow-unauthenticated", &flags->allow_unauthenticated,
               "Allow a listener without authentication beyond loopback");
  command.Flag("--no-maintenance", &flags->no_maintenance,
               "Leave repacking, retention and garbage collection to other processes");
  command.Flag("--no-sync", &options.no_sync,
               "Create a deployment for development and CI that does not wait for the disk. It survives kill -9, but "
               "a power cut destroys it");
  command.Flag("--standby", &options.standby, "With a bucket URL: wait until the gateway on another machine stops");
  command.Flag("--takeover", &options.takeover, "With a bucket URL: replace the gateway on another machine now");
  command.DeploymentFlag("--deployment,DEPLOYMENT");
  command.MetricsFlag();
  command.LoggingFlags(LogLevel::kInfo);
  command.Check([&command, &options, flags] {
    if (options.standby && options.takeover) return InvalidArgument("--standby and --takeover exclude each other");
    options.common = command.common();
    flags->ApplyTo(options);
    return OkStatus();
  });
}

}  // namespace lakestream
