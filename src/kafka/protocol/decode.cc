#include <algorithm>
#include <cstring>
#include <type_traits>

#include "codec/utf8.h"
#include "codec/varint.h"
#include "kafka/protocol/codec.h"
#include "kafka/protocol/layout.h"
#include "kafka/protocol/measure.h"
#include "kafka/protocol/uuid.h"

namespace lakestream::kafka::protocol {
namespace {

constexpr const char* kLongStringError = "string is longer than 32,767 bytes";

std::string ReplaceInvalidUtf8(std::string_view text) {
  std::string valid;
  while (!text.empty()) {
    const std::size_t length = Utf8Length(text);
    valid.append(length == 0 ? std::string_view("\xef\xbf\xbd") : text.substr(0, length));
    text.remove_prefix(std::max<std::size_t>(length, 1));
  }
  return valid;
}

// Each Read function returns false after recording an error. Recursion is bounded by the schema, not by the input.
// With a null destination, it only checks and measures.
class MessageReader {
 public:
  MessageReader(const Buffer& body, std::int16_t version, bool flexible, const MessageSize& limit)
      : body_(body),
        limit_(limit),
        end_(body.size()),
        memory_left_(body.size() * kMaxArrayExpansion),
        version_(version),
        flexible_(flexible) {}

  bool ReadStruct(FieldList fields, void* object) {
    for (const Field& field : fields) {
      if (field.tag < 0 && field.versions.Contains(version_) && !ReadField(field, object)) return false;
    }
    return !flexible_ || ReadTaggedFields(fields, object);
  }

  Status error() const {
    const Status error = exceeded_ ? ResourceExhausted(error_).With("limit", *exceeded_) : InvalidArgument(error_);
    return error.With("field", field_).With("position", position_);
  }
  const MessageSize& size() const { return size_; }

 private:
  bool Fail(const char* error) {
    error_ = error;
    return false;
  }
  bool Count(std::size_t MessageSize::* total, std::size_t more, const char* error) {
    size_.*total += more;
    if (size_.*total <= limit_.*total) return true;
    exceeded_ = limit_.*total;
    return Fail(error);
  }
  std::size_t remaining() const { return end_ - position_; }
  bool Require(std::size_t bytes) { return bytes <= remaining() || Fail("message is truncated"); }

  bool ReadTaggedFields(FieldList fields, void* object) {
    std::uint64_t count = 0;
    if (!ReadVarint(count)) return false;
    if (count > tags_left_) return Fail("message has more than 1,000,000 tagged fields");
    tags_left_ -= count;
    for (; count > 0; --count) {
      std::uint64_t tag = 0;
      std::uint64_t size = 0;
      if (!ReadVarint(tag) || !ReadVarint(size) || !Require(size)) return false;
      const std::size_t outer_end = std::exchange(end_, position_ + size);
      for (const Field& field : fields) {
        const bool matches = std::cmp_equal(field.tag, tag) && field.versions.Contains(version_);
        if (matches && !ReadField(field, object)) return false;
      }
      position_ = std::exchange(end_, outer_end);
    }
    return true;
  }

  bool ReadField(const Field& field, void* object) {
    field_ = field.name;
    void* value = object == nullptr ? nullptr : static_cast<char*>(object) + field.offset;
    std::int64_t length = 0;
    if (field.array != nullptr) {
      if (!ReadLength(false, length)) return false;
    } else if (field.type == FieldType::kStruct && field.optional != nullptr) {
      std::int8_t marker = 0;
      if (!ReadInteger<std::int8_t>(&marker)) return false;
      length = marker < 0 ? -1 : 0;
    } else if (!ReadValueLength(field.type, length)) {
      return false;
    }
    if (length < 0 && !field.nullable.Contains(version_)) return Fail("field must not be null");
    if (field.optional != nullptr && value != nullptr) value = field.optional->reset(value, length >= 0);
    if (length < 0) return true;
    const auto size = static_cast<std::size_t>(length);
    return field.array != nullptr ? ReadArray(field, size, value) : ReadValue(field, size, value);
  }

  bool ReadArray(const Field& field, std::size_t size, void* array) {
    const std::size_t element_size = field.array->element_size;
    if (!Count(&MessageSize::entries, depth_ == 0 ? size : 0, "message has too many entries") ||
        !Count(&MessageSize::elements, size, "message has too many array elements")) {
      return false;
    }
    if (size_.elements > kMaxArrayElements) return Fail("message has more than 1,000,000 array elements");
    if (size * element_size > memory_left_) return Fail("array is too long for the size of the message");
    memory_left_ -= size * element_size;
    char* const first = array == nullptr ? nullptr : static_cast<char*>(field.array->reset(array, size));
    ++depth_;
    for (std::size_t i = 0; i < size; ++i) {
      char* const element = first == nullptr ? nullptr : first + i * element_size;
      std::int64_t length = 0;
      if (!ReadValueLength(field.type, length)) return false;
      if (length < 0) return Fail("array element must not be null");
      if (!ReadValue(field, static_cast<std::size_t>(length), element)) return false;
    }
    --depth_;
    return true;
  }

  bool SkipValue(const Field& field, std::size_t length) {
    switch (field.type) {
      case FieldType::kBool:
      case FieldType::kInt8: return Skip(1);
      case FieldType::kInt16: return Skip(2);
      case FieldType::kInt32: return Skip(4);
      case FieldType::kInt64: return Skip(8);
      case FieldType::kUuid: return Skip(sizeof(Uuid));
      case FieldType::kString: {
        if (length > kMaxStringBytes) return Fail(kLongStringError);
        // An invalid byte is replaced by three.
        const bool valid = IsUtf8(body_.text().substr(Consume(length), length));
        return Count(&MessageSize::text_bytes, valid ? length : 3 * length, "message has too much text");
      }
      case FieldType::kBytes:
      case FieldType::kChain: return Skip(length);
      case FieldType::kStruct: break;
    }
    return ReadStruct(field.fields, nullptr);
  }

  bool Skip(std::size_t bytes) {
    if (!Require(bytes)) return false;
    position_ += bytes;
    return true;
  }

  // `length` is that of a string or of bytes, already checked against the remaining input.
  bool ReadValue(const Field& field, std::size_t length, void* value) {
    if (value == nullptr) return SkipValue(field, length);
    switch (field.type) {
      case FieldType::kBool:
        if (!Require(1)) return false;
        *static_cast<bool*>(value) = body_.data()[position_++] != 0;
        return true;
      case FieldType::kInt8: return ReadInteger<std::int8_t>(value);
      case FieldType::kInt16: return ReadInteger<std::int16_t>(value);
      case FieldType::kInt32: return ReadInteger<std::int32_t>(value);
      case FieldType::kInt64: return ReadInteger<std::int64_t>(value);
      case FieldType::kUuid:
        if (!Require(sizeof(Uuid))) return false;
        std::memcpy(static_cast<Uuid*>(value)->bytes.data(), body_.data() + Consume(sizeof(Uuid)), sizeof(Uuid));
        return true;
      case FieldType::kString: return ReadString(length, *static_cast<std::string*>(value));
      case FieldType::kBytes: *static_cast<Buffer*>(value) = body_.Slice(Consume(length), length); return true;
      case FieldType::kChain:
        *static_cast<BufferChain*>(value) = BufferChain(body_.Slice(Consume(length), length));
        return true;
      case FieldType::kStruct: break;
    }
    return ReadStruct(field.fields, value);
  }

  bool ReadString(std::size_t length, std::string& out) {
    if (length <= kMaxStringBytes) {
      const std::string_view text = body_.text().substr(Consume(length), length);
      out = IsUtf8(text) ? std::string(text) : ReplaceInvalidUtf8(text);
      if (out.size() <= kMaxStringBytes) return true;
    }
    return Fail(kLongStringError);
  }

  // Leaves `length` unchanged for a type without one.
  bool ReadValueLength(FieldType type, std::int64_t& length) {
    if (type != FieldType::kString && type != FieldType::kBytes && type != FieldType::kChain) return true;
    return ReadLength(type == FieldType::kString, length);
  }

  // Negative for null. Every array element takes at least one byte, so the same bound holds for arrays.
  bool ReadLength(bool is_string, std::int64_t& length) {
    if (flexible_) {
      std::uint64_t plus_one = 0;
      if (!ReadVarint(plus_one)) return false;
      length = static_cast<std::int64_t>(plus_one) - 1;
    } else if (is_string) {
      std::int16_t narrow = 0;
      if (!ReadInteger<std::int16_t>(&narrow)) return false;
      length = narrow;
    } else {
      std::int32_t wide = 0;
      if (!ReadInteger<std::int32_t>(&wide)) return false;
      length = wide;
    }
    return length < 0 || Require(static_cast<std::size_t>(length));
  }

  template <class T>
  bool ReadInteger(void* out) {
    if (!Require(sizeof(T))) return false;
    const std::uint8_t* bytes = body_.data() + Consume(sizeof(T));
    std::uint64_t bits = 0;
    for (std::size_t i = 0; i < sizeof(T); ++i) bits = bits << 8 | bytes[i];
    const auto value = static_cast<T>(bits);
    std::memcpy(out, &value, sizeof(T));  // the object may be an enum
    return true;
  }

  bool ReadVarint(std::uint64_t& value) {
    const ByteSpan rest = body_.span().subspan(position_, remaining());
    const std::size_t used = DecodeVarint(rest, kMaxVarint32Bytes, UINT32_MAX, &value);
    position_ += used;
    return used != 0 || Fail("varint is truncated or too large");
  }

  // Returns the position of the consumed bytes.
  std::size_t Consume(std::size_t bytes) { return std::exchange(position_, position_ + bytes); }

  const Buffer& body_;
  const MessageSize limit_;
  MessageSize size_;
  std::optional<std::size_t> exceeded_;  // the limit that caused the error
  int depth_ = 0;                        // of arrays
  std::size_t position_ = 0;
  std::size_t end_;
  std::size_t tags_left_ = kMaxArrayElements;
  std::size_t memory_left_;
  std::int16_t version_;
  bool flexible_;
  const char* field_ = "none";  // the last one that was begun
  const char* error_ = "";
};

Result<MessageSize> ReadMessage(const MessageLayout& layout, const Buffer& body, std::int16_t version,
                                const MessageSize& limit, void* message) {
  MessageReader reader(body, version, version >= layout.first_flexible_version, limit);
  const bool supported = layout.versions.Contains(version);
  if (supported && reader.ReadStruct(layout.fields, message)) return reader.size();
  const Status error = supported ? reader.error() : InvalidArgument("unsupported version");
  return error.With("message", layout.name).With("version", version);
}

}  // namespace

Status internal::DecodeMessage(const MessageLayout& layout, const Buffer& body, std::int16_t version, void* message) {
  return ReadMessage(layout, body, version, MessageSize{SIZE_MAX, SIZE_MAX, SIZE_MAX}, message).status();
}

Result<MessageSize> Measure(const MessageLayout& layout, const Buffer& body, std::int16_t version,
                            const MessageSize& limit) {
  return ReadMessage(layout, body, version, limit, nullptr);
}

}  // namespace lakestream::kafka::protocol
