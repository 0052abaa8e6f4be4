#include "format/gateway_keys.h"
#include "sim/testing/made_history.h"

namespace lakestream::sim::key_compaction_cases {
namespace {

/// Two values of one key; the replay has only one of them.
template <std::int64_t kept>
MadeHistory OneOfTwo() {
  MadeHistory h;
  KeyHistory& keys = h.evidence.kafka.keys;
  keys.written = {{0, 7, false, 0, KeyedRecord::Fate::kCommitted}, {0, 7, false, 1, KeyedRecord::Fate::kCommitted}};
  keys.replays = {KeyReplay{.records = {{kept, kept}}, .end = 2}};
  return h;
}

/// The marker is at 3 when `covered` is raised to 9.
template <int start>
MadeHistory Covered() {
  MadeHistory h = OneOfTwo<1>();
  LogChange& trim = h.evidence.store.emplace_back().of_log;
  trim.log = LogId(1);
  trim.marker = Offset(3);
  MetadataRecord& record = h.evidence.store.emplace_back().change.record;
  record.key = LogStartKey(LogId(1));
  record.value = Buffer("2 " + std::to_string(start) + " 9 1");
  return h;
}

const PropertyCaseRegistration kRegistered[] = {
    PropertyCaseRegistration({"replays_give_the_table", OneOfTwo<1>, OneOfTwo<0>}),
    PropertyCaseRegistration({"log_start_never_back", Covered<3>, Covered<0>}),
};

}  // namespace
}  // namespace lakestream::sim::key_compaction_cases
