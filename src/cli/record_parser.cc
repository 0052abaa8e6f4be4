#include "cli/record_parser.h"

#include <algorithm>
#include <charconv>
#include <limits>

#include "base/try.h"
#include "base/words.h"
#include "cli/time_argument.h"
#include "codec/base64.h"

namespace lakestream {
namespace {

constexpr std::string_view kBase64Suffix = "_base64";

/// The field that a name stands for. Besides our own names, those of `kcat -J` and `rpk topic consume` are known.
std::string_view CanonicalField(std::string_view name) {
  if (name == "key" || name == "key_base64") return "key";
  if (name == "value" || name == "value_base64" || name == "payload" || name == "payload_base64") return "value";
  if (name == "timestamp" || name == "ts") return "timestamp_ms";
  return name;
}

Result<std::int64_t> JsonTimestamp(const JsonValue& value) {
  if (value.kind == JsonValue::Kind::kInt && value.integer >= -1) return value.integer;
  if (value.kind == JsonValue::Kind::kString) {
    const Result<TimeArgument> time = ParseTimeArgument(value.text);
    if (!time.ok()) return InvalidArgument("invalid timestamp: " + std::string(time.status().message()));
    if (!time->warning.empty()) return InvalidArgument("the timestamp " + time->warning);
    if (!time->is_age) return time->ms;
  }
  return InvalidArgument("a timestamp must be a whole number of milliseconds since 1970, or a date");
}

/// Adds the usual causes to the JSON parser's error.
Status InvalidJson(std::string_view text, const Status& error) {
  std::string message(error.message());
  constexpr std::string_view kPlace = " object=input offset=";
  if (const std::size_t at = message.find(kPlace); at != std::string::npos)
    message.replace(at, kPlace.size(), " byte=");
  if (text.find("}\r{") != std::string_view::npos) return InvalidArgument("lines must end in LF, not CR: " + message);
  if (text.ends_with(',') || text.ends_with(",}") || text.ends_with(", }")) {
    return InvalidArgument("remove the trailing comma: " + message);
  }
  if (!text.starts_with('{')) return InvalidArgument("each line must be a JSON object: " + message);
  return InvalidArgument(message);
}

}  // namespace

RecordParser::RecordParser(RecordSyntax syntax, Binding binding) : syntax_(std::move(syntax)), binding_(binding) {
  if (syntax_.key) parsed_.record.key = *syntax_.key;
  for (const auto& [key, value] : syntax_.headers) parsed_.record.headers.push_back({key, value});
}

Result<const InputRecord*> RecordParser::Parse(std::string_view line, std::int64_t number, std::int64_t timestamp_ms) {
  const InputRecord* const parsed = &parsed_;
  parsed_.record.timestamp_ms = timestamp_ms;
  if (!syntax_.keyed()) {
    parsed_.record.value = line;
    return parsed;
  }
  if (number == 1 && (line.starts_with("\xff\xfe") || line.starts_with("\xfe\xff"))) {
    return InvalidArgument("the input is UTF-16; convert it with \"iconv -f UTF-16 -t UTF-8\"").With("line", number);
  }
  // A byte order mark would become part of the first key and change its partition.
  if (number == 1 && line.starts_with("\xef\xbb\xbf")) line.remove_prefix(3);
  if (syntax_.format == InputFormat::kText) {
    SplitKey(line, number);
    return parsed;
  }
  if (Trimmed(line).empty()) return static_cast<const InputRecord*>(nullptr);
  LS_TRY(ParseObject(line).With("line", number));
  return parsed;
}

void RecordParser::SplitKey(std::string_view line, std::int64_t number) {
  if (!warned_of_carriage_return_ && line.find('\r') != std::string_view::npos) {
    warned_of_carriage_return_ = true;
    warnings_.push_back("line " + std::to_string(number) +
                        " contains a CR, which is stored as data; only LF ends a line (dos2unix or mac2unix converts)");
  }
  const std::size_t at = line.find(syntax_.key_separator);
  if (at != std::string_view::npos) {
    parsed_.record.key = line.substr(0, at);
    parsed_.record.value = line.substr(at + syntax_.key_separator.size());
    return;
  }
  parsed_.record.key.reset();
  parsed_.record.value = line;
  if (!std::exchange(warned_of_missing_key_, true)) {
    warnings_.push_back("line " + std::to_string(number) +
                        " does not contain the key separator; such lines are stored as values with a null key");
  }
}

Status RecordParser::ParseObject(std::string_view line) {
  // The parser takes a NUL for the end of its input, and would drop the rest.
  if (line.find('\0') != std::string_view::npos) {
    return InvalidArgument("the line contains a NUL byte; separate objects with LF, and write \\u0000 in strings");
  }
  Result<JsonValue> json = ParseJson(line, "input");
  const std::string_view text = Trimmed(line);
  if (text.starts_with('['))
    return InvalidArgument("expected one JSON object per line; \"jq -c '.[]'\" splits an array");
  if (text == "{")
    return InvalidArgument("expected one JSON object per line; \"jq -c .\" joins the lines of an object");
  if (!json.ok()) return InvalidJson(text, json.status());
  if (json->kind != JsonValue::Kind::kObject) return InvalidArgument("expected a JSON object with a \"value\" field");
  json_ = *std::move(json);
  decoded_.clear();
  parsed_.record.key.reset();
  parsed_.record.headers.clear();
  parsed_.partition.reset();
  parsed_.record_count = 1;
  std::vector<std::string_view> seen;
  for (const JsonMember& field : json_.members) {
    const std::string_view name = CanonicalField(field.name);
    if (std::find(seen.begin(), seen.end(), name) != seen.end()) {
      return InvalidArgument("two fields set the same part of the record").With("field", field.name);
    }
    seen.push_back(name);
    LS_TRY(TakeField(field).With("field", field.name));
  }
  if (std::find(seen.begin(), seen.end(), "value") == seen.end()) {
    return InvalidArgument("missing field \"value\"; for a tombstone write \"value\":null");
  }
  const kafka::Record& record = parsed_.record;
  if (binding_ == Binding::kRaw && (record.key || !record.headers.empty() || !record.value)) {
    return InvalidArgument("a raw stream cannot store keys, headers or null values; use a stream of binding kafka");
  }
  for (const auto& [key, value] : syntax_.headers) parsed_.record.headers.push_back({key, value});
  return OkStatus();
}

Status RecordParser::TakeField(const JsonMember& field) {
  const std::string_view name = CanonicalField(field.name);
  const JsonValue& value = field.value;
  const bool null = value.kind == JsonValue::Kind::kNull;
  const bool integer = value.kind == JsonValue::Kind::kInt;
  if (name == "key") {
    LS_ASSIGN(parsed_.record.key, BytesOf(value, field.name));
  } else if (name == "value") {
    LS_ASSIGN(parsed_.record.value, BytesOf(value, field.name));
  } else if (name == "headers") {
    return null ? OkStatus() : TakeHeaders(value);
  } else if (name == "timestamp_ms") {
    if (null) return OkStatus();
    LS_ASSIGN(parsed_.record.timestamp_ms, JsonTimestamp(value));
    if (LooksLikeSeconds(parsed_.record.timestamp_ms) && !std::exchange(warned_of_seconds_, true)) {
      warnings_.push_back("timestamps are milliseconds since 1970, but " + DumpJson(value) + " looks like seconds");
    }
  } else if (name == "partition") {
    if (integer) parsed_.partition = value.integer;
  } else if (name == "record_count") {
    if (!integer || value.integer < 1 || value.integer > std::numeric_limits<std::int32_t>::max()) {
      return InvalidArgument("record_count must be a positive 32-bit number");
    }
    if (binding_ != Binding::kRaw) {
      return InvalidArgument("the line is an entry of a raw stream; append it to a raw stream, or use --format text");
    }
    parsed_.record_count = static_cast<std::int32_t>(value.integer);
  } else if (name != "offset" && name != "topic" && name != "tstype" && name != "broker") {
    return InvalidArgument(
        "unknown field; expected key, value, headers or timestamp_ms (to store whole lines, omit --format json)");
  }
  return OkStatus();
}

Status RecordParser::TakeHeaders(const JsonValue& headers) {
  std::vector<kafka::RecordHeader>& taken = parsed_.record.headers;
  if (headers.kind == JsonValue::Kind::kObject) {
    for (const JsonMember& header : headers.members) taken.push_back({header.name, *BytesOf(header.value)});
    return OkStatus();
  }
  if (headers.kind != JsonValue::Kind::kArray) return InvalidArgument("headers must be an array or an object");
  for (std::size_t i = 0; i < headers.items.size(); ++i) {
    const JsonValue& item = headers.items[i];
    // kcat writes names and values in turn.
    if (item.kind == JsonValue::Kind::kString && i + 1 < headers.items.size()) {
      taken.push_back({item.text, *BytesOf(headers.items[++i])});
    } else {
      LS_TRY(TakeHeader(item));
    }
  }
  return OkStatus();
}

Status RecordParser::TakeHeader(const JsonValue& header) {
  std::optional<std::string_view> key;
  std::optional<std::string_view> value;
  int values = 0;
  for (const JsonMember& part : header.members) {
    if (CanonicalField(part.name) == "key") {
      LS_ASSIGN(key, BytesOf(part.value, part.name));
    } else if (CanonicalField(part.name) == "value") {
      LS_ASSIGN(value, BytesOf(part.value, part.name));
      ++values;
    }
  }
  if (!key || values > 1 || header.members.size() != static_cast<std::size_t>(values) + 1) {
    return InvalidArgument("a header must be an object with a \"key\" and a \"value\"");
  }
  parsed_.record.headers.push_back({*key, value});
  return OkStatus();
}

/// A string stands for its bytes, and any other value but null for its JSON text. Only Base64 can fail.
Result<std::optional<std::string_view>> RecordParser::BytesOf(const JsonValue& value, std::string_view name) {
  using Bytes = std::optional<std::string_view>;
  if (value.kind == JsonValue::Kind::kNull) return Bytes();
  const bool string = value.kind == JsonValue::Kind::kString;
  if (!name.ends_with(kBase64Suffix)) return Bytes(string ? value.text : decoded_.emplace_back(DumpJson(value)));
  std::string& bytes = decoded_.emplace_back();
  if (!string || !Base64DecodeInto(value.text, &bytes).ok()) return InvalidArgument("expected padded Base64");
  return Bytes(bytes);
}

Result<std::string> ParseSeparator(std::string_view text) {
  std::string separator;
  while (!text.empty()) {
    constexpr std::string_view kLetters = "tnr0\\";
    constexpr std::string_view kBytes("\t\n\r\0\\", 5);
    const std::size_t escape = text.size() > 1 && text[0] == '\\' ? kLetters.find(text[1]) : std::string_view::npos;
    unsigned byte = 0;
    if (escape != std::string_view::npos) {
      separator += kBytes[escape];
      text.remove_prefix(2);
    } else if (text.starts_with("\\x")) {
      if (text.size() < 4 || std::from_chars(text.data() + 2, text.data() + 4, byte, 16).ptr != text.data() + 4) {
        return InvalidArgument("must have two hexadecimal digits after \\x");
      }
      separator += static_cast<char>(byte);
      text.remove_prefix(4);
    } else {
      separator += text[0];
      text.remove_prefix(1);
    }
  }
  if (separator.empty() || separator.find('\n') != std::string::npos) {
    return InvalidArgument("must not be empty or contain a newline");
  }
  return separator;
}

}  // namespace lakestream
