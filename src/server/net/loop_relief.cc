#include "server/net/loop_relief.h"

#include <boost/asio/io_context.hpp>

namespace lakestream::server {
namespace {

constexpr int kMaxLentThreads = 4;
constexpr Duration kLendingTime = std::chrono::seconds(1);

}  // namespace

void LoopRelief::Check() {
  Runtime& runtime = asio_.runtime();
  if (!state_->probe_ran.exchange(false) && state_->lent_threads < kMaxLentThreads) {
    ++state_->lent_threads;
    runtime.blocking.Submit([&io = asio_.io(), &executor = runtime.executor, state = state_] {
      io.run_for(kLendingTime);
      --state->lent_threads;
      // A loop that was made for one thread does not wake it to take over the sockets.
      executor.Post([] {});
    });
  }
  runtime.executor.Post([state = state_] { state->probe_ran = true; });
}

}  // namespace lakestream::server
