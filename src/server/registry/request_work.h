#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <string>
#include <utility>

#include "base/mutex.h"
#include "schema/store/registry_reader.h"

// A request may have to parse and compare thousands of versions. It stops after a fixed amount of work, and what it
// found out is remembered, so that the client's retry continues from there.

namespace lakestream::server {

/// Results that cannot change, since parts never do. Forgets all when it is full. Thread safety: any thread.
class ResultCache {
 public:
  /// Empty if unknown.
  std::string Find(const std::string& key);
  void Add(const std::string& key, const std::string& result);

  /// Keeps the schema of a request that was stopped, and drops the oldest ones beyond 64 MiB.
  void KeepParsed(const std::string& identity, schema::LoadedPtr parsed);
  /// Removes it; null if it is not kept.
  schema::LoadedPtr TakeParsed(const std::string& identity);

 private:
  Mutex mutex_;
  std::deque<std::pair<std::string, schema::LoadedPtr>> parsed_ LS_GUARDED_BY(mutex_);
  std::map<std::string, std::string> results_ LS_GUARDED_BY(mutex_);
  std::size_t result_bytes_ LS_GUARDED_BY(mutex_) = 0;
};

/// The work of one request in all its attempts, counted rather than timed so that load does not change the outcome.
class RequestWork {
 public:
  explicit RequestWork(ResultCache& results) : results_(results) {}

  void AddRead(const schema::SubjectVersion& version);
  /// A failure counts as the most that parsing can take.
  void AddParse(const Result<schema::LoadedPtr>& loaded);
  void AddComparison(std::size_t steps);
  bool has_read() const { return has_read_; }

  std::string Recall(const std::string& key) { return results_.Find(key); }
  void Remember(const std::string& key, const std::string& result);
  /// Counts a parsed schema as progress, but only the first time: a cache may drop it before every retry.
  void MarkFirstParse(const std::string& key, const schema::LoadedSchema& parsed);

  /// Never before some progress, or else no retry could succeed.
  bool exhausted() const;
  /// Keeps the request's own schemas for its retry.
  void Suspend();

  /// The request's own schema as an earlier attempt or a stopped request parsed it, by Candidate::identity; else null.
  schema::LoadedPtr& Parsed(const std::string& identity);

 private:
  ResultCache& results_;
  std::map<std::string, schema::LoadedPtr> parsed_;
  std::size_t nanoseconds_ = 0;  // estimated
  bool progressed_ = false;
  bool has_read_ = false;
};

}  // namespace lakestream::server
