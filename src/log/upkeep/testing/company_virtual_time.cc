// Repacking's requests at a company's size (docs/reference/benchmarks.md). It runs the share of one gateway, with fewer
// bytes, and extrapolates. Usage: company_virtual_time [ROW...]

#include <fmt/format.h>

#include <ctime>
#include <string>
#include <vector>

#include "base/logging.h"
#include "log/upkeep/testing/company.h"

namespace lakestream::company {
namespace {

constexpr double kSecondsPerMonth = 2.63e6;
constexpr double kUsdPerGet = 4e-7;
constexpr double kUsdPerPut = 5e-6;

Shape ShareOf(int partitions, double bytes_per_second, std::int64_t gateways, std::int64_t batch_bytes,
              std::int64_t shrink, int minutes) {
  return Shape{.partitions = partitions / static_cast<int>(gateways),
               .bytes_per_second = bytes_per_second / static_cast<double>(gateways),
               .batch_bytes = batch_bytes,
               .shrink = shrink,
               .gateways = gateways,
               .time = std::chrono::minutes(minutes)};
}

void Report(const Shape& shape) {
  const std::clock_t began = std::clock();
  const Counts counts = Run(shape);
  const auto gateways = static_cast<double>(shape.gateways);
  // The time in which the repacked bytes were written.
  const double seconds = static_cast<double>(counts.repacked_bytes * shape.shrink) / shape.bytes_per_second;
  const double wal_gets = static_cast<double>(counts.wal_gets) * gateways / seconds;
  const double file_puts = static_cast<double>(counts.file_puts) * gateways / seconds;
  const double run_gets = static_cast<double>(counts.run_gets) / seconds;
  const double run_puts = static_cast<double>(counts.run_puts) / seconds;
  const double usd = ((wal_gets + run_gets) * kUsdPerGet + (file_puts + run_puts) * kUsdPerPut) * kSecondsPerMonth;
  fmt::print(
      "partitions={} MB/s={:.1f} gateways={} disk={} sweeps={}: read/written={:.2f} wal_GET/s={:.1f} file_PUT/s={:.1f} "
      "run_GET/s={:.1f} run_PUT/s={:.1f} USD/month={:.0f} mean_rows_millions={:.2f} failed={} cpu_s={}\n",
      shape.partitions * shape.gateways, shape.bytes_per_second * gateways / 1e6, shape.gateways, shape.disk,
      shape.sweeps, counts.ReadRatio(), wal_gets, file_puts, run_gets, run_puts, usd,
      counts.mean_waiting_records * gateways / 1e6, counts.failed_logs, (std::clock() - began) / CLOCKS_PER_SEC);
  std::fflush(stdout);
}

std::vector<Shape> Rows() {
  std::vector<Shape> rows = {ShareOf(1000, 1.5 * (1 << 20), 1, 7800, 2, 130), ShareOf(5004, 10e6, 12, 2000, 1, 80),
                             ShareOf(50'004, 100e6, 12, 16'000, 8, 100)};
  for (std::size_t i = 1; i < 3; ++i) {
    rows.push_back(rows[i]);
    rows.back().disk = false;
  }
  for (const bool sweeps : {true, false}) {
    rows.push_back(Shape{.partitions = 8,
                         .bytes_per_second = 100 << 20,
                         .batch_bytes = 256 << 10,
                         .skew = 0,
                         .staging = false,
                         .sweeps = sweeps,
                         .shrink = 32,
                         .time = std::chrono::minutes(20)});
  }
  return rows;
}

}  // namespace
}  // namespace lakestream::company

int main(int argc, char** argv) {
  lakestream::SetLogSink(lakestream::LogLevel::kError, [](lakestream::LogLevel, std::string_view) {});
  const std::vector<std::string> wanted(argv + 1, argv + argc);
  const std::vector<lakestream::company::Shape> rows = lakestream::company::Rows();
  for (std::size_t i = 0; i < rows.size(); ++i) {
    if (wanted.empty() || std::ranges::count(wanted, std::to_string(i)) > 0) lakestream::company::Report(rows[i]);
  }
}
