#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "base/mutex.h"
#include "server/net/socket.h"

namespace lakestream {

/// Closes every connection until Accept is called. A client that bootstraps from a standby then tries its next address
/// at once; in the kernel's backlog it would wait for its request timeout.
class StandbyListener final : public server::Listener {
 public:
  using Handler = std::function<void(std::unique_ptr<server::Socket>)>;

  explicit StandbyListener(std::unique_ptr<server::Listener> inner) : inner_(std::move(inner)) {
    inner_->Accept([this](std::unique_ptr<server::Socket> socket) {
      const MutexLock lock(mutex_);
      if (accepted_) accepted_(std::move(socket));
    });
  }
  ~StandbyListener() override { inner_->Close(); }

  const server::Endpoint& endpoint() const override { return inner_->endpoint(); }
  bool wildcard() const override { return inner_->wildcard(); }
  void Accept(Handler accepted) override {
    const MutexLock lock(mutex_);
    accepted_ = std::move(accepted);
  }
  void Close() override { inner_->Close(); }

 private:
  const std::unique_ptr<server::Listener> inner_;
  Mutex mutex_;
  Handler accepted_ LS_GUARDED_BY(mutex_);
};

}  // namespace lakestream
