#include "cli/commands/bench.h"

#include <fmt/format.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <vector>

#include "base/words.h"
#include "cli/command.h"
#include "cli/exit_code.h"

namespace lakestream {

int RunBench(Output& /*out*/, const BenchCommandOptions& options) {
  std::error_code ignored;
  const std::string program =
      std::filesystem::read_symlink("/proc/self/exe", ignored).replace_filename("lakestream-bench");
  std::vector<std::string> arguments = {program, "--command-line=" + options.command,
                                        "--deployment=" + options.deployment, "--dir=" + options.directory,
                                        fmt::format("--scale={}", options.scale)};
  if (options.objects != 0) arguments.push_back(fmt::format("--objects={}", options.objects));
  if (options.records != 0) arguments.push_back(fmt::format("--records={}", options.records));
  if (options.damage) arguments.emplace_back("--break");
  if (options.json) arguments.emplace_back("--json");
  arguments.insert(arguments.end(), {"--", options.name});

  std::vector<char*> argv;
  for (std::string& argument : arguments) argv.push_back(argument.data());
  argv.push_back(nullptr);
  execv(program.c_str(), argv.data());
  const std::string reason = std::strerror(errno);
  PrintError(Unavailable("cannot run lakestream-bench; build or install it beside the command")
                 .With("path", program)
                 .With("reason", reason));
  return kExitFailed;
}

void DefineBench(Command& root) {
  Command& command = root.Subcommand("bench", "Run benchmarks on this machine");
  command.Details(
      "Compares the results with the performance budgets. Run \"lakestream-bench --help\" for the list of benchmarks; "
      "\"all\" takes about ten minutes. Each benchmark verifies its data and exits with status 5 on a mismatch.");
  command.Examples(
      "  lakestream bench append-latency\n"
      "  lakestream bench all --scale 0.01 --json\n");
  BenchCommandOptions& options = command.Runs(RunBench);
  command.Text("NAME", &options.name, "A benchmark, or \"all\"").Required();
  command.Flag("--json", &options.json, "Print one JSON object");
  command.Flag("--break", &options.damage, "Lose or corrupt one entry, to show that verification detects it");
  const auto scale = [&options](const std::string& text) {
    options.scale = ParseFraction(text, 0, 1).value_or(0);
    return options.scale > 0 ? OkStatus() : InvalidArgument("must be a number above 0 and at most 1");
  };
  command.Custom("--scale", scale, "Fraction of the full workload, up to 1 (default); budgets apply only at 1")
      .Value("SHARE");
  command.Number("--objects", &options.objects, {10, 100'000'000},
                 "Number of objects for the gc benchmark (default: 10,000)");
  command.Number("--records", &options.records, {10, 10'000'000'000},
                 "Number of index records for the gc benchmark (default: 1,000,000)");
  command
      .Text("--dir", &options.directory, "Parent of the temporary folder (default: that of the deployment, or $TMPDIR)")
      .Value("DIR");
  command.DeploymentFlag();
  command.Check([&] {
    if (options.objects + options.records > 0 && options.name != "gc") {
      return InvalidArgument("--objects and --records apply only to the gc benchmark");
    }
    options.deployment = command.common().deployment;
    for (const std::string& word : command.words()) options.command += (options.command.empty() ? "" : " ") + word;
    return OkStatus();
  });
}

}  // namespace lakestream
