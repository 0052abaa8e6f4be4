#include "codec/byte_writer.h"
#include "codec/crc32c.h"
#include "format/key_segment.h"
#include "fuzz/fuzz_target.h"

namespace lakestream {

// The input is a cleaning record, the uncompressed bytes of a block, or a footer without its trailer.
void FuzzOne(ByteSpan input) {
  const Result<CleaningRecord> record = DecodeCleaningRecord(AsText(input), "o");
  if (FuzzAnswer("record", record.status(), {StatusCode::kCorrupt, StatusCode::kUnimplemented}, {"object=o"})) {
    const Result<CleaningRecord> again = DecodeCleaningRecord(EncodeCleaningRecord(*record), "o");
    LS_INVARIANT(again.ok() && *again == *record, "a record survives a rewrite");
  }

  SegmentBlock block{.end = Offset(10)};
  const Result<Buffer> stored = SealSegmentBlock(AsText(input), &block);
  LS_INVARIANT(stored.ok(), "any bytes can be sealed");
  const Result<std::vector<LogEntry>> entries = DecodeSegmentBlock(stored->span(), block, "o");
  if (FuzzAnswer("block", entries.status(), {StatusCode::kCorrupt}, {"object=o"})) {
    LS_INVARIANT(entries->back().header.end() == block.end, "the entries fill the block");
  }

  std::string footer(AsText(input));
  AppendBigEndian(footer, input.size() / 44, 4);
  AppendBigEndian(footer, Crc32c(input), 4);
  footer += "LKK1";
  (void)DescribeSegment(AsBytes(std::string(100, 'x') + footer), "o");
  const SegmentInfo segment{
      .name = "o", .end = Offset(10), .bytes = 100 + std::ssize(footer), .footer_bytes = std::ssize(footer)};
  const Result<std::vector<SegmentBlock>> blocks = DecodeSegmentFooter(AsBytes(footer), segment);
  if (FuzzAnswer("footer", blocks.status(), {StatusCode::kCorrupt}, {"object=o"})) {
    LS_INVARIANT(EncodeSegmentFooter(*blocks) == footer, "there is one form of a footer");
  }
}

}  // namespace lakestream
