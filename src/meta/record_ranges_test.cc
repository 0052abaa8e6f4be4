#include "meta/record_ranges.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <map>

#include "base/testing/op_stream.h"
#include "base/try.h"
#include "meta/change_file.h"

namespace lakestream::record_ranges_test {
namespace {

using Records = std::map<std::string, std::int64_t>;

/// Changes at random with every call until it is frozen. Some commits become visible after later versions.
class ChangingStore final : public RangeReader {
 public:
  explicit ChangingStore(std::uint64_t seed) : draws_(seed) {}

  void Change(int count) {
    records.merge(std::exchange(late_, {}));
    for (int i = 0; i < count; ++i) {
      const std::string key = fmt::format("k{:05}", draws_.Below(20'000));
      if (draws_.Below(200) == 0) {
        records.erase(records.lower_bound(key), records.lower_bound(key.substr(0, 3) + "~"));
      } else {
        (draws_.Below(50) == 0 ? late_ : records)[key] = next_version++;
      }
    }
  }

  bool frozen() const override { return is_frozen; }
  Status Freeze() override {
    is_frozen = true;
    return OkStatus();
  }
  Result<State> ReadState() override { return State{next_version, true}; }

  Result<std::vector<Counts>> Count(std::span<const Span> spans, std::int64_t version) override {
    std::vector<Counts> all(spans.size());
    for (std::size_t i = 0; i < spans.size(); ++i) {
      for (auto at = Begin(spans[i]); at != End(spans[i]); ++at) {
        if (at->second <= version) all[i].older.Add(at->second);
        all[i].newer += at->second > version ? 1 : 0;
      }
    }
    if (!is_frozen) Change(busy);
    return all;
  }

  Status Read(std::span<const Span> spans, std::int64_t through, const RecordSink& sink) override {
    for (const Span& span : spans) {
      for (auto at = Begin(span); at != End(span); ++at) {
        if (at->second > span.above && at->second <= through) LS_TRY(sink({at->first, "value", at->second, 0}));
      }
      if (!is_frozen) Change(busy);
    }
    return OkStatus();
  }

  Records records;
  std::int64_t next_version = 0;
  bool is_frozen = false;
  int busy = 0;

 private:
  Records::iterator Begin(const Span& span) { return records.lower_bound(std::string(span.from)); }
  Records::iterator End(const Span& span) {
    return span.to.empty() ? records.end() : records.lower_bound(std::string(span.to));
  }

  Draws draws_;
  Records late_;
};

class RecordRangesTest : public testing::Test {
 protected:
  ~RecordRangesTest() override {
    for (const std::string& path : paths) std::filesystem::remove(path);
  }

  /// Returns the number of records that were copied.
  int Copy(ChangingStore& store) {
    paths.push_back(fmt::format("{}changes-{}-{}", testing::TempDir(), getpid(), paths.size()));
    ChangeWriter writer(paths.back());
    int copied = 0;
    const RecordSink count = [&copied](const SnapshotRecord&) {
      ++copied;
      return OkStatus();
    };
    store.is_frozen = false;
    EXPECT_TRUE(summary.CopyChanges(store, writer, count).ok());
    EXPECT_TRUE(writer.Finish("note").ok());
    EXPECT_TRUE(files.Add(paths.back()).ok());
    summary = *RangeSummary::Decode(summary.Encode());
    return copied;
  }

  Records Restored() const {
    Records records;
    const RecordSink add = [&records](const SnapshotRecord& record) {
      EXPECT_TRUE(records.empty() || records.rbegin()->first < record.key);
      records.emplace(record.key, record.version);
      return OkStatus();
    };
    EXPECT_TRUE(files.Apply(nullptr, add).ok());
    return records;
  }

  const std::vector<RangeSummary::Interval> ignored = {{"k10000", "k11000"}};
  RangeSummary summary{ignored};
  ChangeFiles files;
  std::vector<std::string> paths;
};

TEST_F(RecordRangesTest, TheChangesAlwaysAddUpToTheSnapshot) {
  ChangingStore store(1);
  store.Change(8000);
  for (int round = 0; round < 30; ++round) {
    store.busy = round % 4;
    store.Change(round * round);
    Copy(store);
    ASSERT_EQ(Restored(), store.records) << round;
    ASSERT_EQ(summary.records(), std::ssize(store.records));
    ASSERT_FALSE(*summary.HasChanged(store));
  }
}

TEST_F(RecordRangesTest, OnlyWhatHasChangedIsCopied) {
  ChangingStore store(1);
  for (int i = 0; i < 20'000; i += 2) store.records[fmt::format("k{:05}", i)] = store.next_version++;
  EXPECT_EQ(Copy(store), 10'000);
  store.records["k10501"] = store.next_version++;
  EXPECT_FALSE(*summary.HasChanged(store));
  store.records["k00501"] = store.next_version++;
  EXPECT_TRUE(*summary.HasChanged(store));
  EXPECT_EQ(Copy(store), 2);
  store.records.erase("k15000");
  EXPECT_TRUE(*summary.HasChanged(store));
  EXPECT_LT(Copy(store), 256);
  EXPECT_EQ(Restored(), store.records);
}

TEST_F(RecordRangesTest, EveryTruncationAndChangedByteIsCorrupt) {
  ChangingStore store(1);
  store.Change(3);
  Copy(store);
  const std::string encoded = summary.Encode();
  std::ifstream in(paths.back(), std::ios::binary);
  const std::string file((std::istreambuf_iterator<char>(in)), std::istreambuf_iterator<char>());
  const auto check = [this](const std::string& bytes) {
    std::ofstream(paths.back(), std::ios::binary) << bytes;
    return ChangeFiles().Add(paths.back()).code();
  };
  // The last field is unused.
  for (std::size_t i = 0; i + 8 < file.size(); ++i) {
    std::string changed = file;
    changed[i] ^= 1;
    EXPECT_EQ(check(changed), StatusCode::kCorrupt) << i;
    EXPECT_EQ(check(file.substr(0, i)), StatusCode::kCorrupt) << i;
  }
  for (std::size_t i = 0; i < encoded.size(); ++i) {
    std::string changed = encoded;
    changed[i] ^= 1;
    EXPECT_FALSE(RangeSummary::Decode(changed).ok());
    EXPECT_FALSE(RangeSummary::Decode(encoded.substr(0, i)).ok());
  }
}

}  // namespace
}  // namespace lakestream::record_ranges_test
