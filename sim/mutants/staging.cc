#include "sim/mutants/mutant.h"

namespace lakestream::sim::mutants::staging {
namespace {

const MutantRegistration kRegistered[] = {
    MutantRegistration({"staged_deleted_first",
                        "staged records are deleted before their pack is written",
                        Rule::kPackedBeforeDeleted,
                        "staged_appends",
                        {"staged_until_packed"},
                        20}),
    MutantRegistration({"staged_commits_left_out",
                        "a pack is written while one of its commits is in flight",
                        Rule::kPackWaitsForItsCommits,
                        "staged_appends",
                        {"staged_until_packed"},
                        200}),
    MutantRegistration({"staged_owner_ignored",
                        "maintenance packs the records of a session that is alive",
                        Rule::kOnlyLeftoversArePacked,
                        "staged_appends",
                        {"comes_to_rest"},
                        100}),
    MutantRegistration({"staged_leftovers_dropped",
                        "maintenance deletes the records of an ended session without packing them",
                        Rule::kLeftoversArePacked,
                        "staged_appends",
                        {"staged_until_packed"},
                        100}),
    MutantRegistration({"staged_record_unread",
                        "a reader looks for a member only in its pack",
                        Rule::kStagedRecordIsReadFirst,
                        "staged_appends",
                        {"nothing_corrupt"},
                        100}),
    MutantRegistration({"staged_pack_unreferenced",
                        "to the collector, an index record references the member instead of its pack",
                        Rule::kMemberReferencesItsPack,
                        "staged_upkeep",
                        {"needed_objects_stay"},
                        100}),
};

}  // namespace
}  // namespace lakestream::sim::mutants::staging
