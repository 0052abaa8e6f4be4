// Compiled at the lowest level of optimization that the product has. Without tail calls, it overflows the stack.

#include "runtime/sim/sim_runtime.h"

namespace {

constexpr int kAwaits = 2'000'000;

lakestream::Task<int> One() { co_return 1; }

lakestream::Task<int> Count() {
  int count = 0;
  for (int i = 0; i < kAwaits; ++i) count += co_await One();
  co_return count;
}

}  // namespace

int main() {
  lakestream::SimScheduler sim(1);
  return *sim.Run(Count()) == kAwaits ? 0 : 1;
}
