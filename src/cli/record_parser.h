#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "format/json.h"
#include "lakestream/record.h"
#include "lakestream/status.h"
#include "lakestream/stream.h"

namespace lakestream {

enum class InputFormat : std::uint8_t {
  kText,  ///< a line is a value, or with a key separator a key and a value
  kJson,  ///< a line is an object as `read --format json` writes it
  kCsv,   ///< a row is a value, and may span lines within quotes
};

struct RecordSyntax {
  InputFormat format = InputFormat::kText;
  std::string key_separator;                                 ///< empty: lines have no key
  std::optional<std::string> key;                            ///< of every record
  std::vector<std::pair<std::string, std::string>> headers;  ///< added to every record

  /// Whether the input itself has the keys.
  bool keyed() const { return format == InputFormat::kJson || !key_separator.empty(); }
};

/// What one line of input holds.
struct InputRecord {
  kafka::Record record;
  std::optional<std::int64_t> partition;  ///< the "partition" field of JSON
  std::int32_t record_count = 1;          ///< the "record_count" field of a raw stream's JSON
};

/// Turns the lines of `append`'s input into records. Not thread-safe.
class RecordParser {
 public:
  RecordParser(RecordSyntax syntax, Binding binding);
  RecordParser(const RecordParser&) = delete;
  RecordParser& operator=(const RecordParser&) = delete;

  /// Parses line `number` (from 1). `timestamp_ms` applies unless the line has its own. Returns null for a blank line
  /// of JSON input. The record is valid until the next call, and while `line` is. Errors: invalid_argument,
  /// with line=.
  Result<const InputRecord*> Parse(std::string_view line, std::int64_t number, std::int64_t timestamp_ms);

  /// About lines that were accepted but may not be what their author intended.
  std::vector<std::string> TakeWarnings() { return std::exchange(warnings_, {}); }

 private:
  void SplitKey(std::string_view line, std::int64_t number);
  Status ParseObject(std::string_view line);
  Status TakeField(const JsonMember& field);
  Status TakeHeaders(const JsonValue& headers);
  Status TakeHeader(const JsonValue& header);
  Result<std::optional<std::string_view>> BytesOf(const JsonValue& value, std::string_view name = "");

  const RecordSyntax syntax_;
  const Binding binding_;
  InputRecord parsed_;
  JsonValue json_;                   // parsed_ points into it
  std::deque<std::string> decoded_;  // and into these
  std::vector<std::string> warnings_;
  bool warned_of_seconds_ = false;
  bool warned_of_missing_key_ = false;
  bool warned_of_carriage_return_ = false;
};

/// Expands \t, \r, \0, \\ and \xNN in the value of --key-separator. Errors: invalid_argument.
Result<std::string> ParseSeparator(std::string_view text);

}  // namespace lakestream
