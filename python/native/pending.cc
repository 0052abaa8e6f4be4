#include "pending.h"

#include <nanobind/stl/vector.h>
#include <sys/eventfd.h>

#include <cerrno>
#include <cstdint>
#include <cstring>
#include <vector>

#include "base/mutex.h"

namespace lakestream::python {
namespace {

/// Tells an event loop which operations have completed.
class Completions {
 public:
  Completions() : fd_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
    if (fd_ < 0) Check(ResourceExhausted("cannot create an eventfd").With("cause", std::strerror(errno)));
  }
  Completions(const Completions&) = delete;
  Completions& operator=(const Completions&) = delete;
  ~Completions() { close(fd_); }

  int fd() const { return fd_; }

  void Add(std::int64_t token) {
    const MutexLock lock(mutex_);
    if (tokens_.empty()) eventfd_write(fd_, 1);
    tokens_.push_back(token);
  }

  std::vector<std::int64_t> Take() {
    const MutexLock lock(mutex_);
    eventfd_t ignored = 0;
    eventfd_read(fd_, &ignored);
    return std::exchange(tokens_, {});
  }

 private:
  const int fd_;
  Mutex mutex_;
  std::vector<std::int64_t> tokens_ LS_GUARDED_BY(mutex_);
};

}  // namespace

void BindPending(nb::module_& module) {
  using Queue = Local<Completions>;
  nb::class_<Queue>(module, "Completions")
      .def("__init__", [](Queue* self) { new (self) Queue(new Completions); })
      .def("fileno", [](const Queue& self) { return self->fd(); })
      .def("take", [](const Queue& self) { return self->Take(); });

  using Self = Local<Pending>;
  nb::class_<Self>(module, "Pending")
      .def("wait",
           [](const Self& self, int milliseconds) {
             const Pending& pending = *self;
             bool ready = pending.wait(std::chrono::milliseconds(0));
             if (ready || milliseconds <= 0) return ready;
             WithoutGil([&] { ready = pending.wait(std::chrono::milliseconds(milliseconds)); });
             return ready;
           })
      .def("notify", [](const Self& self, const Queue& queue,
                        std::int64_t token) { self->notify([queue, token] { queue->Add(token); }); })
      .def("cancel", [](const Self& self) { self->cancel(); })
      .def("result", [](const Self& self) { return self->result(); });
}

}  // namespace lakestream::python
