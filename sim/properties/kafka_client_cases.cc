#include "sim/testing/made_history.h"

namespace lakestream::sim::kafka_client_cases {
namespace {

template <int second>
MadeHistory TwoRecords() {
  MadeHistory h;
  h.evidence.kafka.final_records = {{0, 0, 7, 0}, {0, 1, 7, second}};
  h.evidence.kafka.acknowledged = {{0, 1, 7, 1}};
  return h;
}

/// 200 fails, either before or after 100 is acknowledged, and is then fetched.
template <bool failed_last>
MadeHistory FailedCommitAppears() {
  const OffsetCall committed{OffsetCall::Kind::kCommitted, "g", 100};
  const OffsetCall failed{OffsetCall::Kind::kFailed, "g", 200};
  MadeHistory h;
  h.evidence.kafka.offset_calls = {
      failed_last ? committed : failed, failed_last ? failed : committed, {OffsetCall::Kind::kFetched, "g", 200}};
  return h;
}

MadeHistory AnEmptyFetch() {
  MadeHistory h = TwoRecords<1>();
  h.evidence.kafka.empty_fetches = {"fetches 1 of partition 0: 0 bytes"};
  return h;
}

const PropertyCaseRegistration kRegistered[] = {
    PropertyCaseRegistration({"fetches_advance", TwoRecords<1>, AnEmptyFetch}),
    PropertyCaseRegistration({"sequences_are_exact", TwoRecords<1>, TwoRecords<0>}),
    PropertyCaseRegistration({"sequences_are_exact", TwoRecords<1>, TwoRecords<2>}),
    PropertyCaseRegistration({"records_keep_their_offsets", TwoRecords<1>, TwoRecords<2>}),
    PropertyCaseRegistration({"commits_are_durable", FailedCommitAppears<true>, FailedCommitAppears<false>}),
};

}  // namespace
}  // namespace lakestream::sim::kafka_client_cases
