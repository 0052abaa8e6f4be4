#pragma once

#include <memory>

#include "runtime/runtime.h"

namespace boost::asio {
class io_context;
}  // namespace boost::asio

namespace lakestream {

/// A runtime whose executor is an Asio event loop, so that a request goes from its socket to the engine and back
/// without changing threads. Requires: whatever uses it has been stopped, and its sockets closed, before it goes.
class AsioRuntime {
 public:
  /// `threads`: at least 1.
  explicit AsioRuntime(int threads);
  ~AsioRuntime();
  AsioRuntime(const AsioRuntime&) = delete;
  AsioRuntime& operator=(const AsioRuntime&) = delete;

  Runtime& runtime();
  boost::asio::io_context& io();

 private:
  struct Parts;
  std::unique_ptr<Parts> parts_;
};

}  // namespace lakestream
