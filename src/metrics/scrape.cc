#include "metrics/scrape.h"

#include <prometheus/counter.h>
#include <prometheus/summary.h>
#include <prometheus/text_serializer.h>

#include "log/deployment/journal_factory.h"
#include "metrics/engine_families.h"
#include "metrics/process_families.h"

namespace lakestream {
namespace {

FamilyList::Labels ToPrometheusLabels(const SampleWriter::Labels& labels) {
  FamilyList::Labels converted;
  for (const auto& [name, value] : labels) converted.push_back({name, value});
  return converted;
}

}  // namespace

void SampleWriter::Counter(const char* name, const char* help, double value, const Labels& labels) {
  families_.Counter(name, help, value, ToPrometheusLabels(labels));
}

void SampleWriter::Gauge(const char* name, const char* help, double value, const Labels& labels) {
  families_.Gauge(name, help, value, ToPrometheusLabels(labels));
}

void SampleWriter::Durations(const char* name, const char* help, const HistogramSnapshot& seen, const Labels& labels) {
  families_.Durations(name, help, seen, ToPrometheusLabels(labels));
}

/// Released names, which come from prometheus-cpp's own server.
struct Scraper::OwnMetrics {
  prometheus::Counter scrapes;
  prometheus::Counter bytes;
  prometheus::Summary latencies{prometheus::Summary::Quantiles{{0.5, 0.05}, {0.9, 0.01}, {0.99, 0.001}}};
};

Scraper::Scraper(Runtime& runtime, const Deployment& deployment, const Upkeep* upkeep,
                 std::function<void(SampleWriter&)> more)
    : runtime_(runtime),
      deployment_(deployment),
      upkeep_(upkeep),
      more_(std::move(more)),
      own_(std::make_unique<OwnMetrics>()) {}

Scraper::~Scraper() = default;

std::string Scraper::Scrape() const {
  const MonotonicTime began = runtime_.Now();
  FamilyList families;
  AddProcess(&families);
  const std::optional<ObjectStoreMetrics> journal = JournalRequests(deployment_.options().metadata_url);
  AddDeployment(deployment_.stats(), &families, journal ? &*journal : nullptr);
  if (upkeep_ != nullptr) AddUpkeep(upkeep_->stats(), began, &families);
  SampleWriter writer(families);
  if (more_) more_(writer);
  families.Counter("exposer_transferred_bytes_total", "Bytes of metrics served.", own_->bytes.Value());
  families.Counter("exposer_scrapes_total", "Requests for metrics.", own_->scrapes.Value());
  std::vector<prometheus::MetricFamily> all = families.Take();
  all.push_back({"exposer_request_latencies",
                 "Time to serve metrics, in microseconds.",
                 prometheus::MetricType::Summary,
                 {own_->latencies.Collect()}});
  std::string text = prometheus::TextSerializer().Serialize(all);
  own_->scrapes.Increment();
  own_->bytes.Increment(static_cast<double>(text.size()));
  own_->latencies.Observe(Seconds(runtime_.Now() - began) * 1e6);
  return text;
}

}  // namespace lakestream
