#include "sim/testing/made_history.h"

namespace lakestream::sim::table_cases {
namespace {

/// Records 0 and 1 are committed at those offsets, and the table has rows for `places`.
template <std::int64_t... places>
MadeHistory WithRows() {
  MadeHistory h;
  h.evidence.kafka.keys.written = {{0, 7, false, 0, KeyedRecord::Fate::kCommitted},
                                   {0, 7, false, 1, KeyedRecord::Fate::kCommitted}};
  TableReading& reading = h.evidence.kafka.table.readings.emplace_back();
  reading.rows = {TableRow{0, places, places}...};
  reading.at_rest = true;
  return h;
}

/// A restore lost record 0, and record 1 was written after it.
template <bool diverged, std::int64_t... places>
MadeHistory AfterRestore() {
  MadeHistory h = WithRows<places...>();
  TableHistory& table = h.evidence.kafka.table;
  table.restored = true;
  table.before_restore = {TableHistory::Restored::kLost};
  table.readings.front().diverged = diverged;
  return h;
}

/// Both records have the same key.
template <std::int64_t place>
MadeHistory WithUpsert() {
  MadeHistory h = WithRows<place>();
  h.evidence.kafka.table.upserts = true;
  h.evidence.kafka.table.snapshots = {{{TableRow{0, place, place}}, {2}, 1}};
  return h;
}

const PropertyCaseRegistration kRegistered[] = {
    PropertyCaseRegistration({"table_has_last_records", WithUpsert<1>, WithUpsert<0>}),
    PropertyCaseRegistration({"table_rows_once", WithRows<0, 1>, WithRows<0, 1, 1>}),
    PropertyCaseRegistration({"table_is_complete", WithRows<0, 1>, WithRows<1>}),
    PropertyCaseRegistration({"table_has_one_history", AfterRestore<true, 0>, AfterRestore<true, 0, 1>}),
    PropertyCaseRegistration({"table_divergence_is_reported", AfterRestore<true, 0>, AfterRestore<false, 0>}),
};

}  // namespace
}  // namespace lakestream::sim::table_cases
