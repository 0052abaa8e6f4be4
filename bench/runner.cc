#include "bench/runner.h"

#include <fmt/format.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <utility>
#include <vector>

#include "base/try.h"
#include "bench/benchmark.h"
#include "bench/surroundings.h"
#include "runtime/thread_runtime.h"

namespace lakestream::bench {
namespace {

/// The deployment's parent directory, so that benchmarks measure its disk; without a deployment, $TMPDIR.
std::string DefaultParent(const std::string& deployment) {
  std::error_code ignored;
  const std::filesystem::path path = std::filesystem::absolute(deployment, ignored);
  if (!deployment.empty() && std::filesystem::exists(path, ignored)) {
    return (path.has_filename() ? path : path.parent_path()).parent_path().string();
  }
  const char* const named = std::getenv("TMPDIR");
  return named != nullptr && *named != '\0' ? named : "/tmp";
}

class TemporaryFolder {
 public:
  static Result<TemporaryFolder> Make(const std::string& parent) {
    std::string path = parent + "/lakestream-bench-XXXXXX";
    if (mkdtemp(path.data()) != nullptr) return TemporaryFolder(std::move(path));
    return Unavailable("cannot create a temporary directory; choose another location with --dir").With("in", parent);
  }
  TemporaryFolder(TemporaryFolder&& other) noexcept : path_(std::exchange(other.path_, std::string())) {}
  TemporaryFolder& operator=(TemporaryFolder&&) = delete;
  ~TemporaryFolder() {
    std::error_code ignored;
    if (!path_.empty()) std::filesystem::remove_all(path_, ignored);
  }
  const std::string& path() const { return path_; }

 private:
  explicit TemporaryFolder(std::string path) : path_(std::move(path)) {}
  std::string path_;
};

Result<std::vector<const Benchmark*>> Chosen(const std::string& name) {
  std::vector<const Benchmark*> chosen;
  std::string names = "all";
  for (const Benchmark& benchmark : Benchmarks()) {
    names += std::string(", ") + benchmark.name;
    if (name == "all" ? !benchmark.needs_setup : name == benchmark.name) chosen.push_back(&benchmark);
  }
  if (!chosen.empty()) return chosen;
  return InvalidArgument("unknown benchmark \"" + name + "\"; expected one of " + names +
                         "; see \"lakestream help bench\"");
}

class BenchRun {
 public:
  explicit BenchRun(const RunOptions& options) : options_(options) {}

  Status Run() {
    LS_ASSIGN(const std::vector<const Benchmark*> chosen, Chosen(options_.name));
    const std::string parent = options_.directory.empty() ? DefaultParent(options_.deployment) : options_.directory;
    LS_ASSIGN(const TemporaryFolder folder, TemporaryFolder::Make(parent));
    WriteHead(parent);
    Status outcome;
    for (const Benchmark* benchmark : chosen) {
      outcome = RunOne(*benchmark, folder.path());
      if (!outcome.ok()) break;
    }
    if (outcome.ok() && chosen.size() > 1 && judged() && !options_.json) Print("\nBudgets\n" + budgets_);
    if (options_.json) {
      head_.Add("benchmarks", std::move(reports_));
      Print(DumpJson(head_) + "\n");
    }
    return outcome.ok() ? output_status_ : outcome;
  }

 private:
  bool judged() const { return options_.scale == 1; }

  /// A reader that has gone away, as in `| head`, is not an error.
  void Print(const std::string& text) {
    if ((std::fputs(text.c_str(), stdout) < 0 || std::fflush(stdout) != 0) && errno != EPIPE) {
      output_status_ = Unavailable("cannot write to standard output").With("reason", std::strerror(errno));
    }
  }

  void WriteHead(const std::string& parent) {
    const Surroundings surroundings = Surroundings::Read();
    const std::string place = fmt::format("{} ({})", parent, FileSystemName(parent));
    head_ = surroundings.Json();
    head_.Add("command", JsonValue::String(options_.command_line)).Add("place", JsonValue::String(place));
    if (options_.json) return;
    Print(fmt::format("{}\n{}in {}\n", options_.command_line, surroundings.Text(), place));
    if (!judged()) Print(fmt::format("{} of the full work: no budget is judged\n", options_.scale));
  }

  Status RunOne(const Benchmark& benchmark, const std::string& directory) {
    BenchOptions options;
    options.directory = directory;
    options.scale = options_.scale;
    options.rounds = options_.rounds;
    options.damage = options_.damage;
    options.objects = options_.objects;
    options.records = options_.records;
    options.stopped = options_.stopped;
    options.command = options_.lakestream;
    const MonotonicTime before = clock_.runtime().Now();
    BenchReport report;
    const Status status = benchmark.run(options, &report);
    const Duration took = clock_.runtime().Now() - before;
    if (!status.ok()) return status.With("benchmark", benchmark.name);
    if (options_.json) {
      JsonValue json = report.Json(judged());
      json.Add("name", JsonValue::String(benchmark.name)).Add("milliseconds", JsonValue::Int(ToMillis(took)));
      reports_.Append(std::move(json));
      return OkStatus();
    }
    budgets_ += BudgetLines(benchmark.name, report);
    Print(fmt::format("\n{}: {}\n{}   {:.1f} s, {} checked\n", benchmark.name, benchmark.what, report.Text(judged()),
                      static_cast<double>(ToMillis(took)) / 1000, report.checked()));
    return OkStatus();
  }

  const RunOptions& options_;
  Status output_status_;
  ThreadRuntime clock_{ThreadRuntimeOptions()};
  std::string budgets_;  ///< One line per budget.
  JsonValue head_ = JsonValue::Object();
  JsonValue reports_ = JsonValue::Array();
};

}  // namespace

Status RunBenchmarks(const RunOptions& options) { return BenchRun(options).Run(); }

}  // namespace lakestream::bench
