#include "sim/mutants/mutant.h"

namespace lakestream::sim::mutants::key_compaction {
namespace {

const MutantRegistration kRegistered[] = {
    MutantRegistration({"aborted_records_supersede",
                        "a pass takes aborted records for committed ones",
                        Rule::kOnlyCommittedRecordsSurvive,
                        "gateway_key_compaction",
                        {"replays_give_the_table"},
                        20}),
    MutantRegistration({"trimmed_before_covered",
                        "the log is trimmed before readers are told to use the segments",
                        Rule::kCoveredBeforeTrimmed,
                        "gateway_key_compaction",
                        {"log_start_never_back"},
                        20}),
};

}  // namespace
}  // namespace lakestream::sim::mutants::key_compaction
