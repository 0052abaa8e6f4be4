#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string_view>
#include <utility>
#include <vector>

#include "api/core.h"
#include "api/result_state.h"
#include "api/scope.h"
#include "lakestream/async_result.h"
#include "lakestream/task.h"
#include "lakestream/types.h"

namespace lakestream::api {

/// How an operation relates to closing and to a read-only catalog.
enum class Effect {
  kRead,     ///< closing the handle cancels it
  kWrite,    ///< closing waits for it; a read-only catalog refuses it
  kCleanup,  ///< closing waits for it; it cannot be cancelled
};

/// The state of an operation that runs as a coroutine.
template <class T>
class TaskState final : public ResultState<T> {
 public:
  using Body = std::function<Task<typename AsyncResult<T>::Value>(Core&, OpContext)>;

  TaskState(std::shared_ptr<CallbackQueue> queue, Effect effect) : ResultState<T>(std::move(queue)), effect_(effect) {}
  void Cancel() override {
    if (effect_ != Effect::kCleanup) stop_.request_stop();
  }

  /// Requires: `scope` was entered for it.
  static Task<void> Run(std::shared_ptr<TaskState> self, Core* core, std::shared_ptr<Scope> scope, Body body) {
    {
      const std::stop_callback<RequestStop> link(self->effect_ == Effect::kRead ? scope->closing() : core->aborting(),
                                                 RequestStop{self->stop_});
      std::optional<typename AsyncResult<T>::Value> value;
      {
        auto task = body(*core, OpContext().WithCancel(self->stop_.get_token()));
        value.emplace(co_await task);
      }
      body = nullptr;  // the caller's captures must be gone before it can see the result
      self->Complete(*std::move(value));
    }
    scope->Leave();
  }

 private:
  const Effect effect_;
  std::stop_source stop_;
};

/// What every public handle has: its catalog and its own scope.
class Handle {
 public:
  /// The catalog's own handle.
  explicit Handle(std::shared_ptr<Core> core) : core_(std::move(core)), scope_(core_->scope()) {}
  /// A handle that closes with this one. `kind` must be a literal.
  Handle Child(std::string_view kind) const;

  Core& core() const { return *core_; }
  const std::shared_ptr<Core>& shared_core() const { return core_; }
  Scope& scope() const { return *scope_; }

  /// Runs `body` on the engine. It and its captures live until its task has ended.
  template <class T>
  AsyncResult<T> Start(Effect effect, typename TaskState<T>::Body body) const {
    const Status admitted = Admit(effect);
    if (!admitted.ok()) return Fail<T>(admitted);
    return StartAdmitted<T>(effect, std::move(body));
  }
  /// Runs `function(core, context, arguments...)` on the engine.
  template <class T, class Function, class... Arguments>
  AsyncResult<T> Call(Effect effect, Function function, Arguments... arguments) const {
    return Start<T>(effect, [function, ... arguments = std::move(arguments)](Core& core, OpContext context) mutable {
      return function(core, std::move(context), std::move(arguments)...);
    });
  }
  /// Requires: Admit succeeded.
  template <class T>
  AsyncResult<T> StartAdmitted(Effect effect, typename TaskState<T>::Body body) const {
    auto state = std::make_shared<TaskState<T>>(core_->callbacks(), effect);
    core_->Spawn(TaskState<T>::Run(state, core_.get(), scope_, std::move(body)));
    scope_->Leave();
    return AsyncResult<T>(std::move(state));
  }

  template <class T>
  AsyncResult<T> Fail(Status status) const {
    return Immediate<T>(core_->callbacks(), std::move(status));
  }

  /// Enters the scope twice: once for the operation, and once for the calling thread, which may still be inside
  /// the engine when the operation ends.
  Status Admit(Effect effect) const;

  /// Closes the scope, waits until it is idle, and releases the write leases of `logs`.
  AsyncResult<void> Close(std::vector<LogId> logs) const;

 private:
  std::shared_ptr<Core> core_;
  std::shared_ptr<Scope> scope_;
};

/// Reaches the private constructors and members of the public classes.
struct Access {
  template <class Public, class Impl>
  static Public Make(std::shared_ptr<Impl> impl) {
    return Public(std::move(impl));
  }
  template <class Public, class... Arguments>
  static Public Construct(Arguments... arguments) {
    return Public(std::move(arguments)...);
  }
  template <class Public>
  static const auto& HandleOf(const Public& object) {
    return object.handle_;
  }
};

}  // namespace lakestream::api
