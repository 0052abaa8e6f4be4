#include "server/registry/request_work.h"

#include <algorithm>

namespace lakestream::server {
namespace {

constexpr std::size_t kMaxCachedResults = 200'000;
constexpr std::size_t kMaxCachedResultBytes = std::size_t{64} << 20;
constexpr std::size_t kMaxKeptSchemas = 64;
constexpr std::size_t kMaxKeptSchemaBytes = std::size_t{64} << 20;

// Estimates of CPU time in nanoseconds; `bench/run.py registry` shows what they come to.
constexpr std::size_t kMaxRequestWork = 200'000'000;
constexpr std::size_t kWorkOfRead = 50'000;
constexpr std::size_t kWorkOfByte = 10;
constexpr std::size_t kWorkOfUnit = 600;
constexpr std::size_t kWorkOfUnitWithForms = 1'200;
constexpr std::size_t kWorkOfComparison = 20'000;
constexpr std::size_t kWorkOfComparisonStep = 50;

std::size_t WorkOfParse(const schema::LoadedSchema& parsed) {
  const bool forms = parsed.detail == schema::Detail::kForms;
  return kWorkOfRead * (1 + parsed.resolved.size()) + kWorkOfByte * (forms ? 4 : 2) * parsed.text_bytes +
         (forms ? kWorkOfUnitWithForms : kWorkOfUnit) * parsed.schema->units;
}

}  // namespace

std::string ResultCache::Find(const std::string& key) {
  const MutexLock lock(mutex_);
  const auto found = results_.find(key);
  return found == results_.end() ? std::string() : found->second;
}

void ResultCache::Add(const std::string& key, const std::string& result) {
  const MutexLock lock(mutex_);
  if (results_.size() == kMaxCachedResults || result_bytes_ > kMaxCachedResultBytes) {
    results_.clear();
    result_bytes_ = 0;
  }
  if (results_.emplace(key, result).second) result_bytes_ += result.size();
}

void ResultCache::KeepParsed(const std::string& identity, schema::LoadedPtr parsed) {
  std::vector<schema::LoadedPtr> dropped;  // freed after the lock is released
  const MutexLock lock(mutex_);
  parsed_.emplace_back(identity, std::move(parsed));
  std::size_t bytes = 0;
  for (const auto& [key, kept] : parsed_) bytes += kept->memory;
  while (parsed_.size() > kMaxKeptSchemas || (parsed_.size() > 1 && bytes > kMaxKeptSchemaBytes)) {
    bytes -= parsed_.front().second->memory;
    dropped.push_back(std::move(parsed_.front().second));
    parsed_.pop_front();
  }
}

schema::LoadedPtr ResultCache::TakeParsed(const std::string& identity) {
  const MutexLock lock(mutex_);
  const auto found = std::ranges::find_if(parsed_, [&identity](const auto& kept) { return kept.first == identity; });
  if (found == parsed_.end()) return nullptr;
  schema::LoadedPtr parsed = std::move(found->second);
  parsed_.erase(found);
  return parsed;
}

void RequestWork::AddRead(const schema::SubjectVersion& version) {
  nanoseconds_ += kWorkOfRead + kWorkOfByte * static_cast<std::size_t>(version.bytes);
  has_read_ = true;
}

void RequestWork::AddParse(const Result<schema::LoadedPtr>& loaded) {
  nanoseconds_ += loaded.ok() ? WorkOfParse(**loaded) : kMaxRequestWork;
}

void RequestWork::AddComparison(std::size_t steps) {
  nanoseconds_ += kWorkOfComparison + kWorkOfComparisonStep * steps;
}

void RequestWork::Remember(const std::string& key, const std::string& result) {
  results_.Add(key, result);
  progressed_ = true;
}

void RequestWork::MarkFirstParse(const std::string& key, const schema::LoadedSchema& parsed) {
  // A small schema adds little to a request, and is not worth an entry.
  if (WorkOfParse(parsed) > kMaxRequestWork / 10 && Recall("parsed " + key).empty()) Remember("parsed " + key, "yes");
}

void RequestWork::Suspend() {
  for (const auto& [identity, parsed] : parsed_) {
    if (parsed != nullptr) results_.KeepParsed(identity, parsed);
  }
}

schema::LoadedPtr& RequestWork::Parsed(const std::string& identity) {
  schema::LoadedPtr& parsed = parsed_[identity];
  if (parsed == nullptr) parsed = results_.TakeParsed(identity);
  return parsed;
}

bool RequestWork::exhausted() const { return progressed_ && nanoseconds_ > kMaxRequestWork; }

}  // namespace lakestream::server
