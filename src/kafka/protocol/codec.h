#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "lakestream/buffer.h"
#include "lakestream/status.h"

namespace lakestream::kafka::protocol {

/// Kafka's limit on a string, in bytes. Longer ones are rejected by Decode and truncated by Encode.
inline constexpr std::size_t kMaxStringBytes = 32767;
/// Limit on the elements of all arrays of a decoded message together.
inline constexpr std::size_t kMaxArrayElements = 1'000'000;
/// Limit on the memory of these arrays, as a multiple of the message's size.
inline constexpr std::size_t kMaxArrayExpansion = 64;

struct MessageLayout;

/// Builds a big-endian byte sequence. Large buffers are referenced, not copied. Not thread-safe.
class Encoder {
 public:
  void Int8(std::int8_t value) { copied_.push_back(static_cast<char>(value)); }
  void Int16(std::int16_t value);
  void Int32(std::int32_t value);
  void Int64(std::int64_t value);
  void UnsignedVarint(std::uint32_t value);
  /// Appends the bytes without a length.
  void Raw(ByteSpan bytes) { copied_.append(AsText(bytes)); }
  void Raw(const Buffer& bytes);

  std::size_t size() const { return copied_.size() + referenced_bytes_; }
  /// Returns the bytes as non-empty parts and resets the encoder.
  std::vector<Buffer> Finish();

 private:
  std::string copied_;
  std::vector<std::pair<std::size_t, Buffer>> referenced_;  // each with its position in copied_
  std::size_t referenced_bytes_ = 0;
};

namespace internal {
Status DecodeMessage(const MessageLayout& layout, const Buffer& body, std::int16_t version, void* message);
void EncodeMessage(const MessageLayout& layout, const void* message, std::int16_t version, Encoder& out);
}  // namespace internal

/// Decodes untrusted bytes into a default-constructed message. Fields that the version lacks keep their defaults.
/// Buffers in the result are slices of `body` and keep all of it alive: copy those that outlive the request.
/// As in Kafka, trailing bytes and unknown tags are ignored, and invalid UTF-8 becomes U+FFFD.
/// Errors: kInvalidArgument for a malformed message, an unsupported version or an exceeded limit.
template <class Message>
Status Decode(const Buffer& body, std::int16_t version, Message& out) {
  return internal::DecodeMessage(Message::kLayout, body, version, &out);
}

/// Omits the fields that the version lacks. Requires: the version is supported.
template <class Message>
void Encode(const Message& message, std::int16_t version, Encoder& out) {
  internal::EncodeMessage(Message::kLayout, &message, version, out);
}

}  // namespace lakestream::kafka::protocol
