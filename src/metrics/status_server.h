#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/histogram.h"
#include "lakestream/status.h"
#include "metrics/listen_address.h"
#include "runtime/runtime.h"

namespace lakestream {

class Deployment;
class FamilyList;
class Upkeep;

/// Adds samples to a scrape, for callers that do not see prometheus-cpp. Samples of one name follow each other.
class SampleWriter {
 public:
  using Labels = std::vector<std::pair<std::string, std::string>>;

  explicit SampleWriter(FamilyList& families) : families_(families) {}
  void Counter(const char* name, const char* help, double value, const Labels& labels);
  void Gauge(const char* name, const char* help, double value, const Labels& labels);
  void Durations(const char* name, const char* help, const HistogramSnapshot& seen, const Labels& labels);

 private:
  FamilyList& families_;
};

/// What a StatusServer reports. All of it outlives the server; the functions run on the executor.
struct StatusSources {
  const Deployment& deployment;
  const Upkeep* upkeep = nullptr;
  std::function<void(SampleWriter&)> more_metrics;
  std::function<Status()> health;
};

/// Serves /metrics like MetricsServer, and /health, whose status code is 200 or 503.
class StatusServer {
 public:
  /// Errors: unavailable.
  static Result<std::unique_ptr<StatusServer>> Start(Runtime& runtime, const ListenAddress& address,
                                                     StatusSources sources);
  ~StatusServer();

  /// With the port that was chosen, if port 0 was asked for.
  const ListenAddress& address() const;

 private:
  struct Parts;
  explicit StatusServer(std::unique_ptr<Parts> parts);
  std::unique_ptr<Parts> parts_;
};

}  // namespace lakestream
