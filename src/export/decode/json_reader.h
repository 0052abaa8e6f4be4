#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace lakestream {

enum class JsonToken : std::uint8_t { kObject, kArray, kString, kNumber, kBoolean, kNull, kError };

/// Reads the JSON object in a record's value, token by token. Unlike Arrow's reader it leaves numbers as text, so the
/// caller can tell whether a type holds them. It follows RFC 8259, and also takes NaN and Infinity as numbers.
///
/// After an error, Next returns kError and the loops over members and elements end.
class JsonReader {
 public:
  /// Starts on `value`, which must outlive the reading, and reads its opening brace. A schema registry's prefix and a
  /// byte order mark are skipped.
  void Open(std::string_view value);
  /// Call after the object's last member. Returns why the value is not one JSON object; empty if it is.
  std::string Close();

  /// Reads a scalar, or the opening bracket of an object or array.
  JsonToken Next();
  /// Reads the name of the object's next member, or its closing brace and returns false.
  bool NextMember();
  /// Returns true if the array has another element; otherwise reads its closing bracket.
  bool NextElement();
  /// The last name or scalar. Strings are unescaped. Valid until the next call that reads.
  std::string_view text() const { return text_; }

  /// Reads the rest of the value that `token` began. Unless `out` is null, appends all of it without white space.
  void Finish(JsonToken token, std::string* out = nullptr);

  /// A place between two tokens.
  struct Position {
    const char* at = nullptr;
    int depth = 0;
    bool first_item = false;
  };
  Position position() const { return {at_, depth_, first_item_}; }
  /// Goes back within the open value. After an error, does nothing and returns false.
  bool Rewind(const Position& position) {
    if (failed_at_ != nullptr) return false;
    at_ = position.at;
    depth_ = position.depth;
    first_item_ = position.first_item;
    return true;
  }

 private:
  char Peek();
  bool NextItem(char closer);
  bool ReadString();
  bool ReadEscape();
  bool ReadCodeUnit(std::uint32_t* unit);
  JsonToken ReadNumber();
  JsonToken ReadWord(std::string_view word, JsonToken token);
  void CopyString(std::string* out) const;
  bool Fail(std::string_view reason = {});

  std::string_view value_;
  std::string_view json_;  // the part of value_ after the prefixes
  const char* at_ = nullptr;
  const char* end_ = nullptr;
  std::string_view text_;
  std::string unescaped_;
  int depth_ = 0;
  bool first_item_ = false;  // nothing was read since an opening bracket
  const char* failed_at_ = nullptr;
  std::string_view reason_;  // empty for a syntax error
};

}  // namespace lakestream
