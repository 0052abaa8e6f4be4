// One request passes through some 40 coroutines, and many of their frames are too large for malloc's own thread cache.

#include <array>
#include <cstddef>
#include <new>
#include <utility>

#include "lakestream/task.h"

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define LS_FRAMES_ARE_SANITIZED
#elif defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define LS_FRAMES_ARE_SANITIZED
#endif
#endif

namespace lakestream::internal {
namespace {

constexpr std::size_t kFrameSizeStep = 64;
#ifdef LS_FRAMES_ARE_SANITIZED
constexpr std::size_t kMaxCachedFrameSize = 0;  // reuse would hide the use of a destroyed frame
#else
constexpr std::size_t kMaxCachedFrameSize = 4096;
#endif
constexpr std::size_t kFrameCacheBytes = std::size_t{256} << 10;

struct FreeFrame {
  FreeFrame* next;
};

// It has no destructor, because other destructors may end coroutines until the thread is gone.
struct FrameCache {
  std::array<FreeFrame*, kMaxCachedFrameSize / kFrameSizeStep + 1> by_steps = {};
  std::size_t room = 0;
  bool opened = false;
};
thread_local FrameCache frame_cache;

void* PopFrame(FreeFrame*& list) {
  FreeFrame* const frame = list;
  list = frame->next;
  return frame;
}

struct FrameCacheCloser {
  ~FrameCacheCloser() {
    frame_cache.room = 0;
    for (FreeFrame*& list : frame_cache.by_steps) {
      while (list != nullptr) ::operator delete(PopFrame(list));
    }
  }
};

std::size_t FrameSteps(std::size_t size) { return (size + kFrameSizeStep - 1) / kFrameSizeStep; }

}  // namespace

// Never inlined: a coroutine may move to another thread, and must not remember the address of the cache.
[[gnu::noinline]] void* RecycledFrame::operator new(std::size_t size) {
  if (size > kMaxCachedFrameSize) return ::operator new(size);
  const std::size_t steps = FrameSteps(size);
  FreeFrame*& list = frame_cache.by_steps[steps];
  if (list == nullptr) return ::operator new(steps * kFrameSizeStep);
  frame_cache.room += steps * kFrameSizeStep;
  return PopFrame(list);
}

[[gnu::noinline]] void RecycledFrame::operator delete(void* frame, std::size_t size) noexcept {
  FrameCache& cache = frame_cache;
  if (!std::exchange(cache.opened, true)) {
    thread_local const FrameCacheCloser closer;
    cache.room = kFrameCacheBytes;
  }
  const std::size_t steps = FrameSteps(size);
  if (size > kMaxCachedFrameSize || steps * kFrameSizeStep > cache.room) return ::operator delete(frame);
  cache.room -= steps * kFrameSizeStep;
  cache.by_steps[steps] = ::new (frame) FreeFrame{cache.by_steps[steps]};
}

}  // namespace lakestream::internal
