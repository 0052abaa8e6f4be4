#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

#include "lakestream/status.h"
#include "lakestream/task.h"
#include "log/reader/background_tasks.h"
#include "runtime/event.h"
#include "runtime/runtime.h"

namespace lakestream {

/// Lets those who want the same thing at the same time share the work of one of them. T is cheap to copy.
/// Thread safety: any thread.
template <class T>
class SingleFlight {
 public:
  /// Creates the work. The task must not refer to the function or to the caller's frame.
  using MakeWork = std::function<Task<Result<T>>(OpContext)>;

  /// With a running `background`, work continues after its callers have given up.
  SingleFlight(Runtime& runtime, BackgroundTasks* background) : runtime_(runtime), background_(background) {}

  /// Starts the work, or waits for the work in flight under this key. If that is cancelled, times out or is stuck,
  /// the next waiter starts its own.
  Task<Result<T>> Run(OpContext context, std::string key, MakeWork make) {
    while (true) {
      if (Status ended = context.Check(runtime_.Now()); !ended.ok()) co_return ended;
      std::shared_ptr<Flight> flight;
      const bool leads = Join(context, key, &flight);
      if (leads) {
        FetchLauncher launcher(runtime_, background_, context);
        launcher.Add(Lead(std::make_unique<Landing>(*this, key, flight), make(flight->Observe(launcher.context()))));
        co_await launcher.Run();
      }
      const Result<bool> done = co_await flight->Await(runtime_, background_, context);
      if (!done.ok()) co_return done.status();
      if (!*done) {
        Remove(key, flight);
        continue;
      }
      if (flight->result && (leads || !FetchGaveUp(flight->result->status()))) co_return *flight->result;
    }
  }

 private:
  struct Flight : SharedFetch {
    using SharedFetch::SharedFetch;
    std::optional<Result<T>> result;  ///< written before `done`; none where the leader's frame was destroyed
  };

  /// Ends a flight, whatever becomes of the leader.
  struct Landing {
    Landing(SingleFlight& o, std::string k, std::shared_ptr<Flight> f)
        : owner(o), key(std::move(k)), flight(std::move(f)) {}
    Landing(const Landing&) = delete;
    Landing& operator=(const Landing&) = delete;
    ~Landing() {
      owner.Remove(key, flight);
      flight->Finish();
    }

    SingleFlight& owner;
    const std::string key;
    const std::shared_ptr<Flight> flight;
  };

  static Task<Status> Lead(std::unique_ptr<Landing> landing, Task<Result<T>> work) {
    Result<T> result = co_await work;
    landing->flight->result = std::move(result);
    landing.reset();
    co_return OkStatus();
  }

  /// True when the caller leads the flight.
  bool Join(const OpContext& context, const std::string& key, std::shared_ptr<Flight>* flight) {
    const std::lock_guard lock(mutex_);
    std::shared_ptr<Flight>& slot = flights_[key];
    const bool leads = slot == nullptr;
    if (leads) slot = std::make_shared<Flight>(runtime_, background_, context);
    *flight = slot;
    return leads;
  }

  /// Another flight may have replaced this one.
  void Remove(const std::string& key, const std::shared_ptr<Flight>& flight) {
    const std::lock_guard lock(mutex_);
    const auto found = flights_.find(key);
    if (found != flights_.end() && found->second == flight) flights_.erase(found);
  }

  Runtime& runtime_;
  BackgroundTasks* const background_;
  std::mutex mutex_;
  std::map<std::string, std::shared_ptr<Flight>> flights_;
};

}  // namespace lakestream
