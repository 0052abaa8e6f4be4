#include "sim/mutants/mutant.h"

namespace lakestream::sim::mutants::queues {
namespace {

const MutantRegistration kRegistered[] = {
    MutantRegistration({"share_holder_not_confirmed",
                        "a replaced leader delivers without reading its record",
                        Rule::kShareHolderIsConfirmed,
                        "gateway_queues",
                        {"confirmed_records_stay_away"},
                        300}),
    MutantRegistration({"share_confirmed_before_stored",
                        "an acknowledgement is confirmed before it is written",
                        Rule::kAcknowledgementWaitsForItsWrite,
                        "gateway_queues",
                        {"confirmed_records_stay_away"},
                        40}),
    MutantRegistration({"share_done_before_dead_letter",
                        "a record is stored as done while it waits for its dead letter",
                        Rule::kDeadLetterPrecedesDone,
                        "gateway_queues",
                        {"queues_lose_nothing"},
                        40}),
    MutantRegistration({"share_locks_stored_as_done",
                        "a locked record is stored as done",
                        Rule::kLocksAreStoredAsAvailable,
                        "gateway_queues",
                        {"queues_lose_nothing"},
                        10}),
    MutantRegistration({"share_skips_what_did_not_fit",
                        "the offsets beyond the byte limit count as a gap",
                        Rule::kOnlyReturnedRecordsAreAcquired,
                        "gateway_queues",
                        {"queues_lose_nothing"},
                        10}),
    MutantRegistration({"share_reads_uncommitted",
                        "a share group with read_committed reads open transactions",
                        Rule::kQueueReadsCommitted,
                        "gateway_queues",
                        {"queues_lose_nothing"},
                        20}),
};

}  // namespace
}  // namespace lakestream::sim::mutants::queues
