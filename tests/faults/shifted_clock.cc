// Preloaded into a process: its wall clock shows SHIFT_CLOCK_SECONDS more than the machine's.
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include <cstdlib>

extern "C" int clock_gettime(clockid_t clock, timespec* at) noexcept {
  // Not by dlsym, which may allocate: ASan's allocator asks for the time with its lock held.
  const int result = static_cast<int>(syscall(SYS_clock_gettime, clock, at));
  const char* shift = std::getenv("SHIFT_CLOCK_SECONDS");
  if (result == 0 && clock == CLOCK_REALTIME && shift != nullptr) at->tv_sec += std::atol(shift);
  return result;
}
