#include "sim/mutants/mutant.h"

namespace lakestream::sim::mutants::gateways {
namespace {

const MutantRegistration kRegistered[] = {
    MutantRegistration({"owner_not_checked",
                        "a deposed sequencer's index puts are sent",
                        Rule::kOwnerIsChecked,
                        "gateway_producers",
                        {"sequences_are_exact"},
                        100}),
    MutantRegistration({"takeover_at_once",
                        "a new sequencer does not wait for its predecessor's puts",
                        Rule::kTakeoverWaits,
                        "gateway_producers",
                        {"sequences_are_exact"},
                        500}),
    MutantRegistration({"takeover_without_replay",
                        "a new sequencer trusts its predecessor's snapshot",
                        Rule::kTakeoverReplays,
                        "gateway_producers",
                        {"sequences_are_exact"},
                        20}),
    MutantRegistration({"repeated_commit_skipped",
                        "a commit of the stored offset is not written, although an earlier write may be in flight",
                        Rule::kRestoredOffsetsAreRewritten,
                        "gateway_commits",
                        {"commits_are_durable"},
                        100}),
};

}  // namespace
}  // namespace lakestream::sim::mutants::gateways
