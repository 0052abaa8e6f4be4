#include "kafka/protocol/testing/message_types.h"

#include "base/invariant.h"
#include "kafka/protocol/all_messages.h"

namespace lakestream::kafka::protocol {
namespace {

template <class Message>
std::shared_ptr<void> CreateMessage() {
  void (*const destroy)(void*) = [](void* message) { delete static_cast<Message*>(message); };
  return {static_cast<void*>(new Message()), destroy};
}

}  // namespace

std::string MessageType::Encode(const void* message, std::int16_t version) const {
  Encoder encoder;
  internal::EncodeMessage(*layout, message, version, encoder);
  const std::size_t size = encoder.size();
  std::string bytes;
  for (const Buffer& part : encoder.Finish()) bytes += part.text();
  LS_INVARIANT(bytes.size() == size, "the encoder reports its size");
  return bytes;
}

const std::vector<MessageType>& AllMessageTypes() {
  static const std::vector<MessageType> all = [] {
    std::vector<MessageType> types;
    ForEachMessage([&]<class Message>(Message*) { types.push_back({&Message::kLayout, CreateMessage<Message>}); });
    return types;
  }();
  return all;
}

}  // namespace lakestream::kafka::protocol
