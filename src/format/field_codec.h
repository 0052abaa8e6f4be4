#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <string>
#include <string_view>

#include "codec/byte_reader.h"
#include "codec/varint.h"

// The encoding of the records of transactions: a version, then zigzag varints and strings with a length.

namespace lakestream {

class FieldWriter {
 public:
  FieldWriter() { Number(1); }

  void Number(std::int64_t number) {
    AppendVarint(out_, (static_cast<std::uint64_t>(number) << 1U) ^ (number < 0 ? ~std::uint64_t{0} : 0));
  }
  void Count(std::size_t count) { Number(static_cast<std::int64_t>(count)); }
  void Text(std::string_view text) {
    Count(text.size());
    out_ += text;
  }
  Buffer Finish() { return Buffer(std::move(out_)); }

 private:
  std::string out_;
};

/// After a failure, every read returns its minimum.
class FieldReader {
 public:
  FieldReader(ByteSpan bytes, std::string_view key) : in_(bytes, key) {
    const std::int64_t version = Number("version", 1);
    if (version > 1) status_ = Unimplemented("the record was written by a newer release").With("key", key);
  }

  std::int64_t Number(std::string_view field, std::int64_t min = 0,
                      std::int64_t max = std::numeric_limits<std::int64_t>::max()) {
    if (!status_.ok()) return min;
    const Result<std::uint64_t> raw = in_.ReadVarint64(field);
    status_ = raw.status();
    if (!raw.ok()) return min;
    const auto number = static_cast<std::int64_t>((*raw >> 1U) ^ (~(*raw & 1U) + 1));
    Require(min <= number && number <= max, field);
    return status_.ok() ? number : min;
  }
  /// Of items that take at least `item_bytes` each.
  std::size_t Count(std::string_view field, std::size_t item_bytes = 1) {
    return static_cast<std::size_t>(Number(field, 0, static_cast<std::int64_t>(in_.remaining() / item_bytes)));
  }
  std::string Text(std::string_view field) {
    const Result<ByteSpan> bytes = in_.ReadBytes(Count(field), field);
    if (status_.ok()) status_ = bytes.status();
    return status_.ok() ? std::string(AsText(*bytes)) : std::string();
  }
  /// Lower-case hexadecimal of exactly this length.
  std::string Digest(std::string_view field, std::size_t length) {
    std::string text = Text(field);
    Require(text.size() == length && text.find_first_not_of("0123456789abcdef") == std::string::npos, field);
    return text;
  }
  void Require(bool valid, std::string_view field) {
    if (!valid && status_.ok()) status_ = in_.Fail("a field is out of range", field);
  }
  /// Errors: corrupt, unimplemented.
  Status Finish() const {
    return !status_.ok() || in_.done() ? status_ : in_.Fail("bytes follow the last field", "end");
  }

 private:
  ByteReader in_;
  Status status_;
};

}  // namespace lakestream
