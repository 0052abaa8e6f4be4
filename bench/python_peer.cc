// The C++ side of the shape `python`: python_peer FOLDER append|read|keep topic|raw RECORDS. It does the same work
// through the public API, and prints the wall and CPU seconds of that work.

#include <sys/resource.h>

#include <chrono>
#include <cstdio>
#include <string>
#include <vector>

#include "api/engine_access.h"
#include "lakestream/lakestream.h"
#include "runtime/runtime.h"

namespace lakestream {
namespace {

constexpr std::size_t kValueBytes = 1024;
constexpr std::size_t kPeerBatchBytes = 1'000'000;

double CpuSeconds() {
  rusage usage = {};
  getrusage(RUSAGE_SELF, &usage);
  return static_cast<double>(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
         static_cast<double>(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6;
}

bool AppendAll(const Log& log, bool raw, const std::vector<std::string>& values) {
  kafka::RecordBatchBuilder builder;
  for (const std::string& value : values) {
    if (raw) {
      (void)log.Append(value);
      continue;
    }
    if (builder.size_bytes() + 2 * kValueBytes > kPeerBatchBytes) (void)log.Append(builder.Finish().value());
    if (!builder.Add(1, std::nullopt, value).ok()) return false;
  }
  if (!raw) (void)log.Append(builder.Finish().value());
  return log.Flush().Get().ok();
}

/// Visits every record, with the next read in flight meanwhile. `kept`, if given, gets the entries.
bool ReadAll(const Log& log, std::int64_t records, std::vector<LogEntry>* kept) {
  std::size_t bytes = 0;
  for (AsyncResult<ReadResult> next = log.Read(Offset(0));;) {
    const ReadResult read = std::move(next).Get().value();
    if (read.entries.empty()) return bytes == static_cast<std::size_t>(records) * kValueBytes;
    next = log.Read(read.next_offset);
    for (const LogEntry& entry : read.entries) {
      for (kafka::RecordIterator iterator(entry); iterator.Next().value();) bytes += iterator.record().value->size();
      if (kept != nullptr) kept->push_back(entry);
    }
  }
}

int RunPeer(const std::string& folder, const std::string& work, bool raw, std::int64_t records) {
  const bool append = work == "append";
  std::vector<LogEntry> kept;
  const StreamCatalog catalog = StreamCatalog::Open(folder).value();
  const Log log = catalog.OpenLog(raw ? "raw" : "topic").Get().value();
  const std::vector<std::string> values(append ? static_cast<std::size_t>(records) : 0, std::string(kValueBytes, 'v'));
  const MonotonicTime began = RuntimeOf(catalog).Now();
  const double cpu = CpuSeconds();
  const bool ok = append ? AppendAll(log, raw, values) : ReadAll(log, records, work == "keep" ? &kept : nullptr);
  std::printf("%f %f\n", std::chrono::duration<double>(RuntimeOf(catalog).Now() - began).count(), CpuSeconds() - cpu);
  return ok ? 0 : 1;
}

}  // namespace
}  // namespace lakestream

int main(int argc, char** argv) {
  if (argc != 5) return 2;
  const std::vector<std::string> arguments(argv + 1, argv + argc);
  return lakestream::RunPeer(arguments[0], arguments[1], arguments[2] == "raw", std::stoll(arguments[3]));
}
