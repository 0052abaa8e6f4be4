#include <string>

#include "fuzz/fuzz_target.h"
#include "kafka/protocol/codec.h"
#include "kafka/protocol/testing/message_types.h"

// The first byte is a version. The rest is decoded as every message that a client can send at that version.

namespace lakestream {

void FuzzOne(ByteSpan input) {
  using namespace kafka::protocol;
  using kafka::protocol::internal::DecodeMessage;
  if (input.empty()) return;
  const std::int16_t version = input[0];
  const Buffer body = Buffer::Share(nullptr, input.subspan(1));
  for (const MessageType& type : AllMessageTypes()) {
    if (std::string_view(type.layout->name).ends_with("Response") || !type.layout->versions.Contains(version)) continue;
    const std::shared_ptr<void> message = type.create();
    const Status status = DecodeMessage(*type.layout, body, version, message.get());
    if (!FuzzAnswer("request", status, {StatusCode::kInvalidArgument}, {"field=", "position=", "message="})) continue;
    const Buffer encoded(type.Encode(message.get(), version));
    const std::shared_ptr<void> again = type.create();
    const Status repeated = DecodeMessage(*type.layout, encoded, version, again.get());
    LS_INVARIANT(repeated.ok() && type.Encode(again.get(), version) == encoded.text(), "a message round-trips");
  }
}

}  // namespace lakestream
