#include "server/transactions/rules.h"

#include <gtest/gtest.h>

#include "server/cluster/zone.h"

namespace lakestream::server::txn {
namespace {

// The cases that a test over the network cannot reach quickly.
class TransactionRules : public testing::Test {
 protected:
  TransactionRules() {
    params_.new_id = 7;
    EXPECT_EQ(Init(record_, moment_, params_).action, Ruling::Action::kWrite);
    params_.new_id.reset();
  }
  void Open() {
    EXPECT_EQ(Enlist(record_, moment_, {.producer = record_.producer, .logs = {LogId(1)}}).action,
              Ruling::Action::kWrite);
  }

  TransactionRecord record_;
  Moment moment_{.now_ms = 1000};
  InitParams params_{.id = "t", .user = "u", .timeout_ms = 50};
};

TEST_F(TransactionRules, AnExhaustedEpochGetsANewIdAndItsRetryTheSame) {
  const ProducerEpoch last{7, INT16_MAX - 1};
  record_.producer = last;
  Open();
  EndParams end{.producer = last, .commit = true, .raise_epoch = true};
  EXPECT_EQ(End(record_, moment_, end).action, Ruling::Action::kNeedId);
  end.new_id = 8;
  EXPECT_EQ(End(record_, moment_, end).action, Ruling::Action::kWrite);
  end.new_id = 9;
  const Ruling retry = End(record_, moment_, end);
  EXPECT_EQ(retry.action, Ruling::Action::kAnswer);
  EXPECT_EQ(retry.error, ErrorCode::kNone);
  EXPECT_EQ(record_.producer, (ProducerEpoch{8, 0}));
  EXPECT_EQ(Enlist(record_, moment_, {.producer = last}).error, ErrorCode::kProducerFenced);
}

TEST_F(TransactionRules, ATimeoutAtTheLastEpochFencesTheProducer) {
  const ProducerEpoch last{7, INT16_MAX - 1};
  record_.producer = last;
  Open();
  moment_.now_ms = 1050;
  EXPECT_EQ(Expire(record_, moment_, record_.number, false).action, Ruling::Action::kAnswer);
  moment_.now_ms = 1051;
  EXPECT_EQ(Expire(record_, moment_, record_.number + 1, false).action, Ruling::Action::kAnswer);
  EXPECT_EQ(Expire(record_, moment_, record_.number, false).action, Ruling::Action::kWrite);
  EXPECT_EQ(End(record_, moment_, {.producer = last, .raise_epoch = true}).error, ErrorCode::kProducerFenced);
  EXPECT_EQ(Init(record_, moment_, params_).action, Ruling::Action::kFinishFirst);
  MakeIdle(record_, moment_.now_ms);
  EXPECT_EQ(Init(record_, moment_, params_).action, Ruling::Action::kNeedId);
}

TEST_F(TransactionRules, AnotherZoneGetsItsOwnIdAndAborts) {
  Open();
  params_.zone = 2;
  EXPECT_EQ(Init(record_, moment_, params_).action, Ruling::Action::kNeedId);
  params_.new_id = ProducerIdIn(2, 8);
  EXPECT_EQ(Init(record_, moment_, params_).action, Ruling::Action::kWrite);
  EXPECT_EQ(record_.StateName(), "PrepareAbort");
  EXPECT_EQ(End(record_, moment_, {.producer = {7, 0}, .commit = true}).error, ErrorCode::kProducerFenced);
}

TEST_F(TransactionRules, AnEntryThatOutlivesItsTransactionIsAborted) {
  Open();
  const std::int64_t number = record_.number;
  EXPECT_EQ(OutcomeOf(record_, number), TransactionOutcome::kNone);
  End(record_, moment_, {.producer = record_.producer, .commit = true, .vouched_number = number});
  EXPECT_EQ(OutcomeOf(record_, number), TransactionOutcome::kCommit);
  MakeIdle(record_, moment_.now_ms);
  EXPECT_EQ(OutcomeOf(record_, number), TransactionOutcome::kAbort);
  EXPECT_EQ(OutcomeOf(TransactionRecord(), 0), TransactionOutcome::kAbort);
}

}  // namespace
}  // namespace lakestream::server::txn
