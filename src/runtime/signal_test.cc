#include "runtime/signal.h"

#include <gtest/gtest.h>

#include <atomic>
#include <optional>
#include <vector>

#include "runtime/sim/sim_runtime.h"
#include "runtime/testing/hammer.h"

namespace lakestream {
namespace {

using namespace std::chrono_literals;

class SignalTest : public testing::Test {
 protected:
  Task<Status> Await(Signal::Ticket ticket, OpContext context) {
    co_return co_await ticket.WaitFor(context.WithDeadline(runtime_.Now() + 1min));
  }
  StatusCode Outcome(const Signal::Ticket& ticket, const OpContext& context = {}) {
    return sim_.Run(Await(ticket, context)).code();
  }
  Task<void> NoteWakeUps(int count) {
    for (int i = 0; i < count; ++i) {
      (void)co_await Await(signal_->Next(), OpContext());
      woken_.push_back(runtime_.Now() - began_);
    }
  }

  SimScheduler sim_{1};
  Runtime& runtime_ = sim_.runtime();
  const MonotonicTime began_ = runtime_.Now();
  std::optional<Signal> signal_{runtime_.executor};
  std::vector<Duration> woken_;
};

TEST_F(SignalTest, EachSetWakesEveryWaiterOnTheExecutor) {
  Gate gate(runtime_);
  gate.Spawn(NoteWakeUps(2));
  gate.Spawn(NoteWakeUps(2));
  for (const std::size_t woken_before : {0U, 2U}) {
    ASSERT_TRUE(sim_.Run(SleepFor(runtime_, {}, 5s)).ok());
    signal_->Set();
    EXPECT_EQ(woken_.size(), woken_before);
  }
  ASSERT_TRUE(sim_.Run(gate.Close()).ok());
  EXPECT_EQ(woken_, (std::vector<Duration>{5s, 5s, 10s, 10s}));
}

TEST_F(SignalTest, ASetBeforeTheWaitCountsForEarlierTicketsOnly) {
  const Signal::Ticket earlier = signal_->Next();
  signal_->Set();
  const Signal::Ticket later = signal_->Next();
  EXPECT_EQ(Outcome(earlier), StatusCode::kOk);
  EXPECT_EQ(runtime_.Now(), began_);
  EXPECT_EQ(Outcome(later), StatusCode::kDeadlineExceeded);
}

TEST_F(SignalTest, ATicketOutlivesATimeoutACancellationAndTheSignal) {
  const Signal::Ticket ticket = signal_->Next();
  const std::stop_source cancel;
  cancel.request_stop();
  EXPECT_EQ(Outcome(ticket), StatusCode::kDeadlineExceeded);
  EXPECT_EQ(Outcome(ticket, OpContext().WithCancel(cancel.get_token())), StatusCode::kCancelled);
  signal_->Set();
  signal_.reset();
  EXPECT_EQ(Outcome(ticket), StatusCode::kOk);
}

TEST_F(SignalTest, ASetStopsEarlierTokensWhoseCallbacksMayTakeTheNext) {
  const std::stop_token first = signal_->NextToken();
  std::stop_token next;
  const std::stop_callback on_set(signal_->NextToken(), [&] { next = signal_->NextToken(); });
  EXPECT_FALSE(first.stop_requested());
  signal_->Set();
  EXPECT_TRUE(first.stop_requested());
  EXPECT_FALSE(next.stop_requested());
  signal_->Set();
  EXPECT_TRUE(next.stop_requested());
}

class SignalHammerTest : public HammerTest {
 protected:
  static constexpr int kTurns = 500 * kTasks;

  /// Only the task whose turn it is sets the signal, so one lost wake-up stops them all.
  Task<void> TakeTurns(int number) {
    const OpContext bounded = OpContext().WithDeadline(runtime().Now() + 1min);
    for (int mine = number; mine < kTurns && runtime().Now() < bounded.deadline;) {
      const Signal::Ticket ticket = signal_.Next();
      const std::stop_token token = signal_.NextToken();
      // Relaxed, so that only the signal orders the accesses.
      if (turn_.load(std::memory_order_relaxed) == mine) {
        turn_.store(mine + 1, std::memory_order_relaxed);
        mine += kTasks;
        signal_.Set();
      } else if (number % 2 == 0) {
        (void)co_await ticket.WaitFor(bounded);
      } else {
        (void)co_await never_.WaitFor(bounded.WithCancel(token));
      }
    }
  }

  Signal signal_{runtime().executor};
  Event never_{runtime().executor};
  std::atomic<int> turn_ = 0;
};

TEST_F(SignalHammerTest, NoWakeUpIsLost) {
  Hammer([this](Runtime&, int number) { return TakeTurns(number); });
  EXPECT_EQ(turn_, kTurns);
}

}  // namespace
}  // namespace lakestream
