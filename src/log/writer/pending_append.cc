#include "log/writer/pending_append.h"

#include <algorithm>

namespace lakestream {
namespace {

/// A payload counts against the memory budget until its batch is woken.
constexpr std::size_t kReleasedAtOnce = 64;

struct FlushMarker final : AppendCallback {
  explicit FlushMarker(Executor& executor) : reached(executor) {}
  void OnAppendDone(Result<LogEntryHeader> /*result*/) override { reached.Set(); }
  Event reached;
};

}  // namespace

void AnswerQueue::Push(PendingAppendPtr append) {
  bool post = false;
  {
    const std::lock_guard lock(state_->mutex);
    state_->answered.push_back(std::move(append));
    post = !std::exchange(state_->posted, true);
  }
  if (post) state_->executor.Post([state = state_] { Run(state); });
}

Task<Status> AnswerQueue::Flush(OpContext context) {
  {
    const std::lock_guard lock(state_->mutex);
    if (!state_->posted) co_return OkStatus();
  }
  const auto marker = std::make_shared<FlushMarker>(state_->executor);
  auto append = std::make_shared<PendingAppend>(AppendRequest());
  append->answer.emplace(LogEntryHeader());
  append->callback = marker;
  Push(std::move(append));
  co_return co_await marker->reached.WaitFor(std::move(context));
}

void AnswerQueue::Run(const std::shared_ptr<State>& state) {
  // One turn of the executor can admit any number of appends, so one turn answers all that are waiting.
  std::vector<PendingAppendPtr> all;
  {
    const std::lock_guard lock(state->mutex);
    all.swap(state->answered);
  }
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (state->release && i % kReleasedAtOnce == 0) {
      state->release(Batch(all).subspan(i, std::min(kReleasedAtOnce, all.size() - i)));
    }
    std::exchange(all[i], nullptr)->Wake();
  }
  {
    const std::lock_guard lock(state->mutex);
    state->posted = !state->answered.empty();
    if (!state->posted) return;
  }
  state->executor.Post([state] { Run(state); });
}

}  // namespace lakestream
