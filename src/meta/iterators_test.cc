#include "meta/iterators.h"

#include <gtest/gtest.h>

#include "meta/memory/memory_metadata_store.h"
#include "runtime/sim/sim_runtime.h"

namespace lakestream {
namespace {

class StoreIteratorTest : public testing::Test {
 protected:
  using Strings = std::vector<std::string>;
  using Iterator = StoreIterator<std::string>;

  /// A cursor's length is the number of its page. Each request takes a second.
  Task<Result<Iterator::Page>> Request(OpContext context, std::string cursor) {
    ++requests_;
    LS_CO_TRY(co_await SleepFor(sim_.runtime(), context, std::chrono::seconds(1)));
    if (requests_ == failing_request_) co_return Unavailable("down");
    Iterator::Page page{pages_.at(cursor.size()), std::nullopt};
    if (cursor.size() + 1 < pages_.size()) page.next = cursor + "x";
    co_return page;
  }

  Iterator Iterate(OpContext context = OpContext()) {
    return {std::move(context), std::bind_front(&StoreIteratorTest::Request, this)};
  }

  /// Has no variable outside the loop, since g++ 12 miscompiles some awaits in such a function.
  Task<Status> Visit(Iterator iterator) {
    LS_CO_FOR_EACH(std::string& item, std::move(iterator)) {
      if (item == "skip") continue;
      if (item == "stop") break;
      LS_CO_TRY(co_await SleepFor(sim_.runtime(), OpContext(), std::chrono::seconds(10)));
      seen_.push_back(std::move(item));
    }
    co_return OkStatus();
  }

  SimScheduler sim_{1};
  std::vector<Strings> pages_ = {{}, {"a", "b"}, {}, {"c"}, {}};
  int requests_ = 0;
  int failing_request_ = 0;
  Strings seen_;
};

TEST_F(StoreIteratorTest, AnEmptyPageIsNotTheEnd) {
  EXPECT_TRUE(sim_.Run(Visit(Iterate())).ok());
  EXPECT_EQ(seen_, (Strings{"a", "b", "c"}));
  EXPECT_EQ(requests_, 5);
  EXPECT_EQ(*sim_.Run(Iterate().Collect()), seen_);
}

TEST_F(StoreIteratorTest, BreakRequestsNoFurtherPage) {
  pages_ = {{"skip", "a"}, {"b", "stop"}, {"c"}};
  EXPECT_TRUE(sim_.Run(Visit(Iterate())).ok());
  EXPECT_EQ(seen_, (Strings{"a", "b"}));
  EXPECT_EQ(requests_, 2);
}

TEST_F(StoreIteratorTest, AnErrorEndsTheCoroutine) {
  failing_request_ = 3;
  EXPECT_EQ(sim_.Run(Visit(Iterate())).code(), StatusCode::kUnavailable);
  EXPECT_EQ(seen_, (Strings{"a", "b"}));
}

TEST_F(StoreIteratorTest, AFailedPageIsRequestedAgain) {
  pages_ = {{"a"}, {"b"}};
  failing_request_ = 2;
  Iterator iterator = Iterate();
  EXPECT_EQ(*sim_.Run(iterator.NextPage()), Strings{"a"});
  EXPECT_EQ(sim_.Run(iterator.NextPage()).status().code(), StatusCode::kUnavailable);
  EXPECT_FALSE(iterator.done());
  EXPECT_EQ(*sim_.Run(iterator.NextPage()), Strings{"b"});
  EXPECT_TRUE(iterator.done());
  EXPECT_EQ(*sim_.Run(iterator.NextPage()), Strings());
  EXPECT_EQ(requests_, 3);
}

TEST_F(StoreIteratorTest, EachPageHasItsOwnDeadlineWithinThatOfTheContext) {
  const auto visit = [this](OpContext context, Duration timeout) {
    return sim_.Run(Visit(Iterate(std::move(context)).WithPageTimeout(sim_.runtime().clock, timeout))).code();
  };
  EXPECT_EQ(visit(OpContext(), std::chrono::seconds(2)), StatusCode::kOk);
  EXPECT_EQ(visit(OpContext(), std::chrono::milliseconds(500)), StatusCode::kDeadlineExceeded);
  const OpContext brief = OpContext().WithDeadline(sim_.runtime().Now() + std::chrono::seconds(5));
  EXPECT_EQ(visit(brief, std::chrono::seconds(2)), StatusCode::kDeadlineExceeded);
}

// Without tail calls, an await for each item would overflow the stack.
TEST_F(StoreIteratorTest, ItemsTakeNoStack) {
  pages_ = {Strings(300'000, "skip"), {"a"}};
  EXPECT_TRUE(sim_.Run(Visit(Iterate())).ok());
  EXPECT_EQ(seen_, Strings{"a"});
}

TEST_F(StoreIteratorTest, ReadsTheKeysAndRecordsOfARange) {
  MemoryMetadataStore meta(sim_.runtime());
  const KeyRange range{Partition::Named("p"), "b", "e"};
  for (const std::string& key : Strings{"a", "b", "c", "d", "e"}) {
    ASSERT_TRUE(sim_.Run(meta.Put(OpContext(), *range.partition, key, Buffer(key + "!"), WriteGuard())).ok());
  }
  EXPECT_EQ(*sim_.Run(IterateKeys(meta, OpContext(), range, 2).Collect()), (Strings{"b", "c", "d"}));
  auto records = IterateRecords(meta, OpContext(), range, 2);
  EXPECT_EQ(sim_.Run(records.NextPage())->size(), 2U);
  EXPECT_EQ(sim_.Run(records.NextPage())->at(0).value.text(), "d!");
}

}  // namespace
}  // namespace lakestream
