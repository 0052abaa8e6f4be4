#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/time.h"
#include "runtime/random.h"
#include "server/topics/topic.h"

namespace lakestream::server {

/// What one round of work on a table has achieved, even if it then failed.
struct RoundOutcome {
  bool caught_up = false;  ///< The table has all that the topic held when the round began.
  bool more = false;       ///< Another round is due at once.
};

/// Decides which of a gateway's tables gets a round, and when (ADR 53). A table has one round at a time, and the one
/// that has been due longest goes first. It does no I/O and reads no clock. Not thread-safe.
class TableSchedule {
 public:
  struct Table {
    std::string id;  ///< The topic's.
    std::string name;
    TopicPtr topic;  ///< Null for a retired table, whose topic no longer feeds it.
    Duration interval{};
  };
  struct Health {
    std::int64_t tables = 0;
    std::int64_t failing = 0;
    Duration lag{};  ///< Since the most outdated table last caught up.
  };

  explicit TableSchedule(std::int64_t max_rounds) : max_rounds_(max_rounds) {}

  /// Replaces the tables that have a topic. One that is no longer among them stays until its round ends.
  void Assign(MonotonicTime now, std::vector<Table> tables);
  /// Adds a table until it has had one complete round, unless it is assigned.
  void AssignRetired(MonotonicTime now, const std::string& id, const std::string& name);
  /// Puts the table first in line. Returns false once a round that began at or after `since` has caught up or failed.
  bool Hurry(const std::string& id, MonotonicTime since);

  /// The table whose round begins now, if any.
  std::optional<Table> Start(MonotonicTime now);
  /// Returns whether the round counts as a failure, which that of a withdrawn table does not.
  /// Requires: the table's round has begun.
  bool Finish(MonotonicTime now, const std::string& id, bool ok, RoundOutcome outcome, Random& jitter);
  /// When Start will next return a table, unless another call comes first.
  MonotonicTime NextStart() const;

  bool Has(const std::string& id) const { return entries_.contains(id); }
  /// Of the tables that have a topic.
  Health HealthAt(MonotonicTime now) const;

 private:
  struct Entry {
    Table table;
    MonotonicTime due;
    MonotonicTime caught_up;
    MonotonicTime concluded = MonotonicTime::min();  // the start of the last round that caught up or failed
    std::optional<MonotonicTime> started;            // of the round that is running
    int failures = 0;
    bool changed = false;  // the topic has, since the last round began
    bool withdrawn = false;
  };

  Entry& Add(MonotonicTime now, const std::string& id, const std::string& name);
  /// Null if no round can begin at any time.
  const Entry* FirstInLine() const;

  const std::int64_t max_rounds_;
  std::int64_t rounds_ = 0;
  std::map<std::string, Entry> entries_;  // by ID
};

}  // namespace lakestream::server
