"""Shows that the tests in hazards_test.cc notice when a rule of src/mirror is broken.

mutants.py write FILE      writes that folder's sources with all mutants, of which $LAKESTREAM_MUTANT chooses one
mutants.py run PROGRAM     runs each mutant's test in a program that was built from that file
"""

import os
import re
import subprocess
import sys
from pathlib import Path

SOURCES = Path(__file__).resolve().parents[2] / "src/mirror"
# The start of a test's name, an expression in the sources, and what the mutant has in its place.
MUTANTS = [
    ("KeepsOffsets", "aborting_.contains(header.producer_id)", "false"),
    ("KeepsOffsets", "key[3] == 0", "false"),
    ("AForeignAppend", "mark == MarkOf(entry.header.offset)", "mark >= 1 << 30"),
    ("AForeignAppend", "result->offset != next_", "false"),
    ("TwoRuns", "held->session == session->id()", "true"),
    ("ARunThatLostItsClaim", "std::make_shared<AppendLane>(here_.session)", "std::make_shared<AppendLane>()"),
    (
        "AnAppendInFlight",
        "here_.deployment->writer().Settle(context, log_)",
        "SleepFor(*here_.runtime, context, Duration())",
    ),
    ("ADamagedBatch", "Crc32c(batch.subspan(kafka::kAttributesAt)) != header.crc", "false"),
    ("RetentionThatOvertakes", "stored.begun && !accept_loss_", "false"),
    ("AShorterSource", "range.end < tail.end", "false"),
    ("ASourceThatHasRegrown", "originals[equal].content == copy.content", "true"),
    ("ASourceThatHasRegrown", "copy->content != original->content", "false"),
    ("TheEpochReveals", "fetched.diverging_epoch.end_offset >= 0", "false"),
    ("ATopicThatIsCreatedAgain", "origin == topic.origin", "true"),
    ("AMissedTombstone", "!complete_at || ToMillis(now - *complete_at) >= retention_ms / 2", "false"),
    ("AfterAForcedPromotion", "std::min(one.offset, range.end.value())", "one.offset"),
    ("PromotionSetsEveryGroup", "HasCommitted(name, present, copied)", "false"),
    ("PromotionSetsEveryGroup", "found->second != one", "found->second.offset < one.offset"),
    ("OffsetsOfAnotherHistory", "copy_.unconfirmed.contains(log)", "false"),
    ("ALateCommitOfAFrozenRun", "rpc.client_id.empty()", "true"),
    ("AnOldOffset", "copy_.thorough && !name.share", "false"),
    ("ARunRenews", "began >= next_thorough_copy_", "next_thorough_copy_ == MonotonicTime()"),
    ("ARunRenews", "copy_.thorough && !copy_.last", "false"),
    ("PromotionNotices", "ends() == before", "true"),
    ("PromotionRaises", "std::max(largest, (size.*unit).total)", "(sizes[0].*unit).total"),
    ("ARaisedLimit", "largest + limit", "largest"),
    ("AGivenSizeLimit", "(size.*unit).after_oldest >= limit", "(size.*unit).after_oldest > limit"),
    ("PromotionCountsTheSurvivors", "one->end > range.start", "false"),
    ("PromotionAsks", "names.insert(group.first)", "std::pair(names.end(), false)"),
    ("AMissingCoordinator", "one.leader_id < 0", "false"),
    ("AStartOffsetWithout", "stable || one.start_offset >= 0", "one.start_offset >= 0"),
    ("TheStartWaits", "std::max(in_table, overdue)", "start"),
]
PRELUDE = """#include <cstdlib>
static bool Mutant(int number) {
  static const char* const chosen = std::getenv("LAKESTREAM_MUTANT");
  return chosen != nullptr && std::atoi(chosen) == number;
}
"""


def write(target):
    text = "".join(file.read_text() for file in sorted(SOURCES.glob("*.cc")) if not file.stem.endswith("_fuzz"))
    for number, (_, right, wrong) in enumerate(MUTANTS):
        pattern = r"\s+".join(map(re.escape, right.split()))
        text, count = re.subn(pattern, f"[&] {{ return Mutant({number}) ? ({wrong}) : ({right}); }}()", text)
        if count == 0:
            sys.exit(f"src/mirror no longer has: {right}")
    Path(target).write_text(PRELUDE + text)


def run(program):
    subprocess.run([program, "--gtest_brief=1"], check=True, timeout=1800)
    survivors = 0
    for number, (test, right, _) in enumerate(MUTANTS):
        variables = os.environ | {"LAKESTREAM_MUTANT": str(number)}
        command = [program, f"--gtest_filter=Mirror*.{test}*"]
        # A crash does not count.
        killed = subprocess.run(command, env=variables, capture_output=True, timeout=600).returncode == 1
        print("killed" if killed else "SURVIVED", test, right, flush=True)
        survivors += not killed
    sys.exit(survivors > 0)


if __name__ == "__main__":
    {"write": write, "run": run}[sys.argv[1]](sys.argv[2])
