"""The mutants of the rules that lower commits; testlib/source_mutants.py describes the arguments."""

from pathlib import Path

from testlib import source_mutants

SOURCE = Path(__file__).resolve().parents[2] / "src/server/groups/commit_rules.cc"
MUTANTS = [
    ("OnlyAClient", "commit.started_ms > commit.event_ms", "false"),
    ("OnlyAClient", "commit.started_ms > commit.event_ms", "commit.started_ms > 0"),
    ("OnlyAClient", "!progressed", "false"),
    ("NobodyHasRead", "commit.offset > commit.log_end", "false"),
    ("LoweringEnds", "commit.lowered_for >= kLoweringPeriod", "false"),
    ("TheResult", "std::max({commit.epoch_end, reached, commit.log_start})", "std::max(commit.epoch_end, reached)"),
    ("TheResult", "commit.stored <= commit.log_end", "true"),
    ("ALateOldPosition", "std::min(commit.stored, commit.offset)", "0"),
    ("ALateOldPosition", "commit.started_ms != 0", "false"),
    ("ProgressEnds", "commit.started_ms != 0", "true"),
    ("ProgressEnds", "commit.now_ms - commit.event_ms", "0"),
    ("NeitherALowered", "std::max(commit.history_start, commit.log_start)", "commit.history_start"),
    ("NeitherALowered", "commit.history_start", "commit.epoch_end"),
    ("AClientThatJoins", "known.value_or(opening ? now_ms : 0)", "opening ? now_ms : 0"),
    ("AClientThatJoins", "opening ? now_ms : 0", "now_ms"),
    ("AClientThatJoins", "*stamped", "now_ms"),
    ("AFullTable", "2 * kLoweringPeriod", "Duration::zero()"),
]

if __name__ == "__main__":
    source_mutants.main([SOURCE], MUTANTS)
