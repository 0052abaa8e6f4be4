#include "log/doctor/doctor.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "cli/command.h"
#include "cli/environment.h"
#include "cli/exit_code.h"
#include "codec/utf8.h"
#include "format/json.h"
#include "runtime/wait.h"

namespace lakestream {
namespace {

constexpr std::array<std::string_view, 4> kHealthNames = {"ok", "skipped", "warning", "failed"};

struct DoctorOptions {
  bool read_only = false;
  bool json = false;
};

std::string DiagnosisText(const Diagnosis& diagnosis, bool as_json) {
  const std::string_view health = kHealthNames.at(static_cast<std::size_t>(diagnosis.health));
  if (as_json) {
    JsonValue json = JsonValue::Object();
    json.Add("check", JsonValue::String(diagnosis.check))
        .Add("status", JsonValue::String(health))
        .Add("detail", JsonValue::String(Printable(diagnosis.detail)));
    if (!diagnosis.remedy.empty()) json.Add("remedy", JsonValue::String(diagnosis.remedy));
    return DumpJson(json) + "\n";
  }
  const std::string line = fmt::format("{:<8} {:<28} {}\n", health, diagnosis.check, Printable(diagnosis.detail));
  return diagnosis.remedy.empty() ? line : fmt::format("{}{:<8} remedy: {}\n", line, "", diagnosis.remedy);
}

int RunDoctor(Environment& environment, const DoctorOptions& options) {
  Result<DeploymentOptions> located = environment.Locate();
  if (!located.ok()) return Ended(located.status());
  located->read_only = located->read_only || options.read_only;
  const std::vector<Diagnosis> diagnoses = Wait(Diagnose(environment.runtime(), *located));
  for (const Diagnosis& diagnosis : diagnoses) environment.out().Write(DiagnosisText(diagnosis, options.json));
  const auto failures = std::ranges::count(diagnoses, Health::kFailed, &Diagnosis::health);
  if (failures == 0) return kExitOk;
  environment.out().Flush();
  return Ended(PreconditionFailed("this host cannot use the deployment as configured").With("failed_checks", failures));
}

}  // namespace

void DefineDoctor(Command& root) {
  Command& command = root.Subcommand("doctor", "Check connectivity, credentials, clocks and latency");
  command.Details(
      "Prints one line per check, with a remedy for each problem, and exits with 1 if a check failed. It writes and "
      "removes a few probe objects and records, and also works before the deployment is created.");
  command.Examples("  lakestream doctor --deployment cluster.toml\n");
  DoctorOptions& options = command.Runs(RunDoctor);
  command.Flag("--read-only", &options.read_only, "Skip the checks that write");
  command.Flag("--json", &options.json, "Print JSON, one object per check");
  command.CommonFlags();
}

}  // namespace lakestream
