#include "meta/record_update.h"

#include <gtest/gtest.h>

#include <vector>

#include "base/try.h"
#include "meta/memory/memory_metadata_store.h"
#include "runtime/sim/sim_runtime.h"

namespace lakestream {
namespace {

/// Applies each compare-and-set, but can lose its response.
class LosingStore final : public ForwardingMetadataStore {
 public:
  using ForwardingMetadataStore::ForwardingMetadataStore;

  MetadataCapabilities capabilities() const override { return {.definite_answers = definite}; }
  Task<Result<WriteAnswer>> CompareAndSet(OpContext op, Partition partition, std::string key, Buffer value,
                                          std::int64_t version, WriteGuard guard) override {
    const Result<WriteAnswer> written = co_await inner().CompareAndSet(op, partition, key, value, version, guard);
    if (lose) co_return Indeterminate("the response was lost");
    co_return written;
  }

  bool definite = false;
  bool lose = false;
};

class ConditionalUpdate : public testing::Test {
 protected:
  ReadAnswer Stored() { return sim_.Run(store_.Get({}, Partition::OfKey(key_), key_)).value(); }

  /// Appends "x", while a rival writes between each of the first reads and its write.
  Task<Result<RecordChange>> AppendAfterRivals() {
    LS_CO_ASSIGN(const ReadAnswer read, co_await store_.Get(OpContext(), Partition::OfKey(key_), key_));
    const std::string before(read ? read->value.text() : "");
    if (++decisions_ <= rivals_) {
      const Buffer rival(before + "r");
      LS_CO_TRY((co_await memory_.Put(OpContext(), Partition::OfKey(key_), key_, rival, WriteGuard())).status());
    }
    co_return RecordChange::Write(VersionRead(read), Buffer(before + "x"));
  }

  Status Append(int attempts) {
    const RecordUpdate update{.partition = Partition::OfKey(key_),
                              .key = key_,
                              .attempts = attempts,
                              .decide = [this] { return AppendAfterRivals(); },
                              .backoff = [this](int retry) -> Task<Status> {
                                retries_.push_back(retry);
                                co_return OkStatus();
                              }};
    return sim_.Run(UpdateRecord(store_, {}, update));
  }

  Status Set(Result<std::string> value) {
    return sim_.Run(UpdateRecord(sim_.runtime(), store_, {}, key_, [&](std::string_view) {
      ++decisions_;
      return value;
    }));
  }

  SimScheduler sim_{1};
  MemoryMetadataStore memory_{sim_.runtime()};
  LosingStore store_{memory_};
  const std::string key_ = "/record";
  int rivals_ = 0;
  int decisions_ = 0;
  std::vector<int> retries_;
};

TEST_F(ConditionalUpdate, LosesNoWriteOfARival) {
  rivals_ = 2;
  ASSERT_TRUE(Append(3).ok());
  EXPECT_EQ(Stored()->value.text(), "rrx");
  EXPECT_EQ(retries_, (std::vector<int>{0, 1}));
}

TEST_F(ConditionalUpdate, GivesUpAfterItsAttempts) {
  rivals_ = 3;
  EXPECT_EQ(Append(3).code(), StatusCode::kUnavailable);
  EXPECT_EQ(Stored()->value.text(), "rrr");
}

TEST_F(ConditionalUpdate, DoesNotRepeatAWriteWithAnUnknownOutcome) {
  ASSERT_TRUE(Append(3).ok());
  store_.lose = true;
  EXPECT_EQ(Append(3).code(), StatusCode::kIndeterminate);
  EXPECT_EQ(Stored()->value.text(), "xx");
}

TEST_F(ConditionalUpdate, DoesNotTakeAnErrorOfTheEditForAConflict) {
  EXPECT_EQ(Set(AlreadyExists("the name is taken")).code(), StatusCode::kAlreadyExists);
  EXPECT_EQ(decisions_, 1);
}

TEST_F(ConditionalUpdate, RewritesAnUnchangedValueOnlyWhereOutcomesCanBeUnknown) {
  for (const bool definite : {true, false}) {
    store_.definite = definite;
    ASSERT_TRUE(Set(std::string("a")).ok());
    const std::int64_t version = Stored()->version;
    ASSERT_TRUE(Set(std::string("a")).ok());
    EXPECT_EQ(Stored()->version == version, definite);
    for (int repeat = 0; repeat < 2; ++repeat) {
      ASSERT_TRUE(Set(std::string()).ok());
      EXPECT_FALSE(Stored().has_value());
    }
  }
}

}  // namespace
}  // namespace lakestream
