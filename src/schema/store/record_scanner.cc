#include "schema/store/record_scanner.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <string>
#include <utility>

#include "codec/utf8.h"

namespace lakestream::schema {
namespace {

/// Each call consumes what it names, or returns false.
class BucketScanner {
 public:
  explicit BucketScanner(std::string_view value) : rest_(value) {}

  bool WholeBucket(SubjectMap& subjects) {
    const auto one = [&] {
      Subject subject;
      if (!WholeSubject(subject)) return false;
      std::string name = subject.name;
      return subjects.emplace(std::move(name), std::move(subject)).second;
    };
    return Literal(R"({"subjects":[)") && Items(one) && Literal("}") && rest_.empty();
  }

 private:
  bool Literal(std::string_view text) {
    if (!rest_.starts_with(text)) return false;
    rest_.remove_prefix(text.size());
    return true;
  }

  /// The rest of an array.
  template <class Item>
  bool Items(Item item) {
    if (Literal("]")) return true;
    while (item()) {
      if (!Literal(",")) return Literal("]");
    }
    return false;
  }

  template <class Integer>
  bool Number(Integer& number, std::int64_t min) {
    const auto [end, error] = std::from_chars(rest_.data(), rest_.data() + rest_.size(), number);
    const auto size = static_cast<std::size_t>(end - rest_.data());
    if (error != std::errc() || number < min || rest_[0] == '-' || (rest_[0] == '0' && size > 1)) return false;
    rest_.remove_prefix(size);
    return true;
  }

  bool Text(std::string& text) {
    if (!rest_.starts_with('"')) return false;
    bool plain = true;
    std::size_t end = 1;
    for (; end < rest_.size() && rest_[end] != '"'; ++end) {
      const auto c = static_cast<unsigned char>(rest_[end]);
      plain = plain && c >= 0x20 && c < 0x80 && c != '\\';
      if (c == '\\') ++end;
    }
    if (end >= rest_.size()) return false;
    if (plain) {
      text = rest_.substr(1, end - 1);
    } else {
      Result<JsonValue> parsed = ParseJson(rest_.substr(0, end + 1), "bucket");
      if (!parsed.ok()) return false;
      text = std::move(parsed->text);
    }
    rest_.remove_prefix(end + 1);
    return true;
  }

  bool OptionalText(std::string_view key, std::string& text) { return !Literal(key) || Text(text); }

  bool WholeSubject(Subject& subject) {
    if (!Literal(R"({"name":)") || !Text(subject.name) ||
        !OptionalText(R"(,"compatibility":)", subject.compatibility) || !OptionalText(R"(,"mode":)", subject.mode)) {
      return false;
    }
    if (Literal(R"(,"normalize":true)")) {
      subject.normalize = true;
    } else if (Literal(R"(,"normalize":false)")) {
      subject.normalize = false;
    }
    const auto one = [&] {
      const std::int64_t previous = subject.versions.empty() ? 0 : subject.versions.back().version;
      return Version(subject.versions.emplace_back(), previous);
    };
    return OptionalText(R"(,"owner":)", subject.owner) && Literal(R"(,"versions":[)") && Items(one) && Literal("}");
  }

  bool Version(SubjectVersion& version, std::int64_t previous) {
    std::int32_t bytes = 0;
    const bool head = Literal(R"({"version":)") && Number(version.version, previous + 1) && Literal(R"(,"id":)") &&
                      Number(version.id, 0) && Literal(R"(,"revision":)") && Number(version.revision, 1) &&
                      Literal(R"(,"part":)") && Text(version.part) && Literal(R"(,"digest":)") &&
                      Text(version.digest) && Literal(R"(,"bytes":)") && Number(bytes, 0) && Literal(R"(,"owner":)") &&
                      Text(version.owner) && OptionalText(R"(,"family":)", version.family);
    if (!head) return false;
    version.bytes = bytes;
    version.deleted = Literal(R"(,"deleted":true)");
    const auto reference = [&] { return Number(version.references.emplace_back(), 0); };
    return (!Literal(R"(,"references":[)") || Items(reference)) && Literal("}");
  }

  std::string_view rest_;
};

/// The inside of a JSON string that has only the usual escapes.
std::optional<std::string> UnescapeUsual(std::string_view rest) {
  const auto is_special = [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == '"' || c == '\\'; };
  if (!IsUtf8(rest)) return std::nullopt;
  std::string text;
  text.reserve(rest.size());
  while (true) {
    const auto plain = static_cast<std::size_t>(std::ranges::find_if(rest, is_special) - rest.begin());
    text.append(rest.substr(0, plain));
    if (plain == rest.size()) return text;
    if (rest[plain] != '\\' || plain + 1 == rest.size()) return std::nullopt;
    const std::size_t escape = std::string_view("\"\\nrt").find(rest[plain + 1]);
    if (escape == std::string_view::npos) return std::nullopt;
    text += "\"\\\n\r\t"[escape];
    rest.remove_prefix(plain + 2);
  }
}

}  // namespace

std::optional<SubjectMap> ScanBucket(std::string_view value) {
  SubjectMap subjects;
  if (!BucketScanner(value).WholeBucket(subjects)) return std::nullopt;
  return subjects;
}

std::optional<SchemaText> ScanSchemaText(std::string_view value) {
  // The text is the last member. If this finds a property of the metadata instead, a quote follows it.
  constexpr std::string_view kKey = R"("schema":")";
  const std::size_t key = value.find(kKey);
  if (key == std::string_view::npos || key == 0 || (value[key - 1] != '{' && value[key - 1] != ','))
    return std::nullopt;
  const std::string_view rest = value.substr(key + kKey.size());
  if (!rest.ends_with("\"}")) return std::nullopt;
  std::optional<std::string> text = UnescapeUsual(rest.substr(0, rest.size() - 2));
  if (!text) return std::nullopt;
  Result<JsonFields> others = JsonFields::Parse(std::string(value.substr(0, key + kKey.size())) + "\"}", "part");
  if (!others.ok()) return std::nullopt;
  Result<SchemaText> schema = TakeSchemaText(*others);
  if (!schema.ok()) return std::nullopt;
  schema->text = *std::move(text);
  return *std::move(schema);
}

}  // namespace lakestream::schema
