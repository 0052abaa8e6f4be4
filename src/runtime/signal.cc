#include "runtime/signal.h"

namespace lakestream {

Signal::Ticket Signal::Next() {
  const MutexLock lock(mutex_);
  if (event_ == nullptr) event_ = std::make_shared<Event>(executor_);
  return Ticket(event_);
}

std::stop_token Signal::NextToken() {
  const MutexLock lock(mutex_);
  if (!source_.stop_possible()) source_ = std::stop_source();
  return source_.get_token();
}

void Signal::Set() {
  MutexLock lock(mutex_);
  const std::shared_ptr<Event> event = std::exchange(event_, nullptr);
  const std::stop_source source = std::exchange(source_, std::stop_source(std::nostopstate));
  // A stop callback may use the signal, and a waiter may destroy it.
  lock.unlock();
  if (event != nullptr) event->Set();
  source.request_stop();
}

}  // namespace lakestream
