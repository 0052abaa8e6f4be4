#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <type_traits>
#include <utility>

#include "interop.h"
#include "lakestream/async_result.h"

namespace lakestream::python {

/// An AsyncResult of any type. The library's threads never take the GIL: they only wake the thread that waits, which
/// then converts the result.
struct Pending {
  std::function<bool(std::chrono::milliseconds)> wait;
  std::function<void(std::function<void()>)> notify;
  std::function<void()> cancel;
  std::function<nb::object()> result;
};

/// For waiting only. The operation's result and its cancellation remain with its owner.
template <class T>
Pending* Watch(const std::shared_ptr<AsyncResult<T>>& operation) {
  return new Pending{.wait = [operation](std::chrono::milliseconds timeout) { return operation->WaitFor(timeout); },
                     .notify =
                         [operation](std::function<void()> wake) {
                           operation->Then([wake = std::move(wake)](const typename AsyncResult<T>::Value&) { wake(); });
                         },
                     .cancel = [] {},
                     .result = [] { return nb::none(); }};
}

/// `convert` turns the operation's value into a Python object. It must not own one.
template <class T, class Convert = std::nullptr_t>
nb::object Track(AsyncResult<T> started, [[maybe_unused]] Convert convert = nullptr) {
  const auto operation = std::make_shared<AsyncResult<T>>(std::move(started));
  const Local<Pending> pending(Watch(operation));
  pending->cancel = [operation] { operation->Cancel(); };
  if constexpr (std::is_void_v<T>) {
    pending->result = [operation] {
      Check(operation->Get());
      return nb::none();
    };
  } else {
    pending->result = [operation, convert]() -> nb::object { return convert(Checked(operation->Get())); };
  }
  return nb::cast(pending);
}

void BindPending(nb::module_& module);

}  // namespace lakestream::python
