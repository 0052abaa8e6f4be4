#include "log/fields/stored_offsets.h"

#include <gtest/gtest.h>

#include <array>

#include "format/file_index.h"

namespace lakestream::stored_offsets_test {
namespace {

constexpr LogId kLog(7);

/// A log at one moment. Its last index record has the ten offsets below `end`; with 0 there is none.
struct Moment {
  ReadAnswer Get(LogField field) const {
    MetadataRecord record;
    record.key = field(kLog);
    if (field == WriteFenceKey) return fenced ? ReadAnswer(record) : std::nullopt;
    record.value = Buffer::CopyOf(field == TrimMarkerKey ? marker : start);
    if (field != LastIndexKey) return record;
    if (end == 0) return std::nullopt;
    FileIndex files;
    files.files.push_back(CompactedFile{Offset(end - 1), "a.parquet"});
    const WalSection section{kLog, {WalEntry{0, 10, 10}}};
    const auto index = repacked ? MakeParquetEntryIndex(files, 10, 10) : MakeRawEntryIndex(section, "a", 10, true);
    record.key = IndexKey{kLog, Offset(end), end}.Encode();
    record.value = Buffer(unreadable ? std::string("?") : EncodeEntryIndex(*index));
    return record;
  }

  std::string marker = "0";
  std::string start = "0";
  std::int64_t end = 30;
  bool repacked = false;
  bool unreadable = false;
  bool fenced = false;
};

/// Each field of the query is read at its own moment.
bool IsDamage(const std::array<Moment, 4>& moments) {
  std::vector<std::pair<LogField, ReadAnswer>> stored;
  for (const LogField field : StoredOffsetsQuery().fields)
    stored.emplace_back(field, moments.at(stored.size()).Get(field));
  return CheckStoredOffsets(LogFields(kLog, std::move(stored))).code() == StatusCode::kCorrupt;
}

bool IsDamaged(const Moment& log) { return IsDamage({log, log, log, log}); }

TEST(StoredOffsets, AMarkerEntersTheLastRecordOnlyByRepacking) {
  EXPECT_FALSE(IsDamaged({.marker = "20"}));
  EXPECT_TRUE(IsDamaged({.marker = "21"}));
  EXPECT_FALSE(IsDamaged({.marker = "29", .repacked = true}));
  EXPECT_TRUE(IsDamaged({.marker = "30", .repacked = true}));
  EXPECT_FALSE(IsDamaged({.marker = "29", .unreadable = true}));
  EXPECT_TRUE(IsDamaged({.marker = "30", .unreadable = true}));
  EXPECT_TRUE(IsDamaged({.marker = "9223372036854775807"}));
  EXPECT_FALSE(IsDamaged({.marker = "0", .end = 0}));
  EXPECT_TRUE(IsDamaged({.marker = "1", .end = 0}));
}

TEST(StoredOffsets, TheLogStartMayReachTheEnd) {
  for (const char* start : {"30", "2 30 30 1"}) EXPECT_FALSE(IsDamaged({.start = start})) << start;
  for (const char* start : {"31", "2 31 0 2", "2 0 31 1"}) EXPECT_TRUE(IsDamaged({.start = start})) << start;
  EXPECT_TRUE(IsDamaged({.start = "1", .end = 0}));
}

TEST(StoredOffsets, NoRaceWithAppendsTrimsAndADropIsDamage) {
  const std::vector<Moment> life = {
      {.end = 0},
      {.end = 10},
      {.start = "10", .end = 10},
      {.marker = "20", .start = "30"},
      {.marker = "35", .start = "2 35 40 1", .end = 40, .repacked = true},
      {.marker = "40", .start = "2 50 40 1", .end = 50},
      {.marker = "40", .start = "2 50 40 1", .end = 0, .fenced = true},
      {.marker = "40", .end = 10, .fenced = true},  // a late write begins at offset 0 again
  };
  for (std::size_t a = 0; a < life.size(); ++a) {
    for (std::size_t b = a; b < life.size(); ++b) {
      for (std::size_t c = b; c < life.size(); ++c) {
        for (std::size_t d = c; d < life.size(); ++d) {
          EXPECT_FALSE(IsDamage({life[a], life[b], life[c], life[d]})) << a << b << c << d;
        }
      }
    }
  }
}

}  // namespace
}  // namespace lakestream::stored_offsets_test
