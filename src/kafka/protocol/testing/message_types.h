#pragma once

#include <memory>
#include <string>
#include <vector>

#include "kafka/protocol/layout.h"

namespace lakestream::kafka::protocol {

/// A message type, for tests that treat all of them alike.
struct MessageType {
  const MessageLayout* layout;
  std::shared_ptr<void> (*create)();

  std::string Encode(const void* message, std::int16_t version) const;
};

const std::vector<MessageType>& AllMessageTypes();

}  // namespace lakestream::kafka::protocol
