#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include <fmt/format.h>

#include <string_view>
#include <utility>

#include "base/logging.h"
#include "cli/allocator.h"
#include "cli/arguments.h"
#include "cli/environment.h"
#include "cli/exit_code.h"
#include "cli/json_log.h"
#include "cli/json_output.h"
#include "cli/output.h"
#include "cli/tree_text.h"
#include "runtime/thread_runtime.h"

namespace lakestream {
namespace {

/// A descriptor 0, 1 or 2 that the caller closed would be given to the next file opened, and then a message
/// could land in a database.
void FillStandardDescriptors() {
  int fd = 0;
  do {
    fd = open("/dev/null", O_RDONLY);
  } while (fd >= 0 && fd <= STDERR_FILENO);
  if (fd >= 0) close(fd);
}

/// What reading a memory-mapped file gives where the file was cut or the disk cannot read it.
void OnBusError(int) {
  constexpr std::string_view kLine =
      "lakestream: a metadata file was truncated or cannot be read from disk; \"lakestream restore\" recovers the "
      "state of a backup\n";
  [[maybe_unused]] const ssize_t written = write(STDERR_FILENO, kLine.data(), kLine.size());
  _exit(kExitCorrupt);
}

/// Flushes the output and returns the final exit code. `change` describes what the command changed, if anything.
int FinalExitCode(Output& out, int code, const std::string& change = "") {
  out.Flush();
  if (code == kExitOk && !out.status().ok()) {
    PrintNote(change.empty() ? out.status().message() : change + ", but " + std::string(out.status().message()));
    code = kExitFailed;
  }
  const bool means_unchanged = code == kExitFailed || code == kExitWrongUse || code == kExitNotFound;
  return means_unchanged && !change.empty() ? kExitMayHaveHappened : code;
}

/// Log lines look like all other lines on standard error: a sentence, then pairs.
void LogToStandardError(LogLevel least, bool json, const Clock& clock) {
  if (json) {
    DeclareJsonLog(&clock);
    return SetLogSink(least, PrintDiagnostic);
  }
  SetLogSink(least, [&clock](LogLevel level, std::string_view message) {
    PrintNote(fmt::format("{} level={} time={}", message, LogLevelName(level), UtcText(ToMillis(clock.Wall()))));
  });
}

int RunOnThreads(Output& out, const CommonOptions& common, const CommandAction& action) {
  SizeAllocatorForMachine();
  ThreadRuntime threads{ThreadRuntimeOptions()};
  ReturnFreeMemoryPeriodically(threads.runtime());
  LogToStandardError(common.log_level, common.json_log, threads.runtime().clock);
  Environment environment(threads.runtime(), out, common);
  for (const std::string& warning : common.warnings) environment.Warn(warning);
  const int outcome = action.run(environment, action.options);
  const int code = FinalExitCode(out, outcome, environment.change());
  const Status closed = environment.Close();
  if (!closed.ok()) {
    // A thread that waits for another process's lock cannot be joined; the outcome is known and told.
    PrintError(closed);
    _exit(code);
  }
  return code;
}

int Main(int argc, const char* const* argv) {
  FillStandardDescriptors();
  signal(SIGPIPE, SIG_IGN);
  signal(SIGBUS, OnBusError);
  Output out(STDOUT_FILENO);
  Result<Invocation> invocation = ParseArguments(argc, argv);
  if (!invocation.ok()) {
    PrintError(invocation.status());
    return kExitWrongUse;
  }
  if (invocation->json) DeclareJsonOutput();
  const CommandAction& action = invocation->action;
  if (action.run_alone) return FinalExitCode(out, action.run_alone(out, action.options));
  return RunOnThreads(out, invocation->common, action);
}

}  // namespace
}  // namespace lakestream

int main(int argc, char** argv) { return lakestream::Main(argc, argv); }
