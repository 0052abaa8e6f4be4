#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "lakestream/status.h"

namespace lakestream::bench {

struct RunOptions {
  std::string name;          ///< A benchmark, or "all".
  std::string directory;     ///< Parent of the temporary directory. Empty: that of `deployment`, else $TMPDIR.
  std::string deployment;    ///< Never opened; it only selects the disk.
  std::string lakestream;    ///< Path of the command, for benchmarks with several processes.
  std::string command_line;  ///< Shown in the report.
  double scale = 1;          ///< In (0, 1]. Budgets are judged only at 1.
  int rounds = 0;            ///< As BenchOptions::rounds.
  std::int64_t objects = 0;  ///< For `gc`; 0 selects the default.
  std::int64_t records = 0;  ///< For `gc`; 0 selects the default.
  bool damage = false;       ///< Lose or damage one entry, which the checks must detect.
  bool json = false;
  std::function<bool()> stopped;  ///< Polled between rounds; true cancels the run.
};

/// Runs benchmarks in a temporary directory and prints the report on standard output. A missed budget is not an
/// error. Returns `corrupt` if a benchmark read back something other than what it wrote.
Status RunBenchmarks(const RunOptions& options);

}  // namespace lakestream::bench
