#pragma once

#include <nanobind/nanobind.h>
#include <unistd.h>

#include <functional>
#include <memory>
#include <string_view>
#include <utility>

#include "lakestream/status.h"

// The rules at the boundary between the interpreter and the library: errors, the GIL and fork.

namespace lakestream::python {

namespace nb = nanobind;

/// Thrown to the interpreter, where it becomes the exception of its code.
struct Failure {
  Status status;
};
/// Likewise, for ForkError.
struct UsedAfterFork {};

/// What the module uses of the package's Python files. It is looked up at import and never released, because
/// `__del__` methods still run after the exiting interpreter has emptied `sys.modules`.
struct PackageTypes {
  static void Load();

  static inline nb::handle errors_by_code;
  static inline nb::handle new_record;
  static inline nb::handle record;
};

void RegisterExceptions();

inline void Check(const Status& status) {
  if (!status.ok()) throw Failure{status};
}

template <class T>
T Checked(Result<T> result) {
  Check(result.status());
  return *std::move(result);
}

/// Takes a new reference from the C API, or throws its error.
nb::object Steal(PyObject* object);
/// A str, in which invalid UTF-8 is escaped.
nb::object Text(std::string_view text);

/// Runs `work`, without the GIL if this thread holds it. Any thread may call it.
void WithoutGil(const std::function<void()>& work);

/// Owns what a Python object wraps. A forked child has none of the library's threads and may have inherited its
/// locks, so there the value can neither be used nor destroyed.
template <class T>
class Local {
 public:
  struct Weak {
    /// Null if the value is destroyed or belongs to the parent process.
    std::shared_ptr<T> Lock() const { return process == getpid() ? value.lock() : nullptr; }
    pid_t process;
    std::weak_ptr<T> value;
  };

  explicit Local(T* value)
      : process_(getpid()), value_(value, [process = process_](T* owned) {
          if (process == getpid()) delete owned;
        }) {}

  T& operator*() const {
    if (process_ != getpid()) throw UsedAfterFork();
    return *value_;
  }
  T* operator->() const { return &**this; }
  Weak weak() const { return Weak{process_, value_}; }

 private:
  pid_t process_;
  std::shared_ptr<T> value_;
};

template <class T>
nb::object Wrap(T* value) {
  return nb::cast(Local<T>(value));
}

}  // namespace lakestream::python
