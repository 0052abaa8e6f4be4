#include "schema/protobuf/java_syntax.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/io/tokenizer.h>
#include <google/protobuf/stubs/strutil.h>

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <limits>
#include <string>
#include <utility>

#include "schema/protobuf/proto_options.h"
#include "schema/schema.h"

namespace lakestream::schema {
namespace {

using ParsedField = pb::FieldDescriptorProto;
using WrittenOptions = pb::RepeatedPtrField<pb::UninterpretedOption>;

/// The words, strings and symbols of a text. After the first error, the text seems to have ended.
class JavaScanner {
 public:
  /// With `common`, it refuses what protoc reads differently.
  JavaScanner(std::string_view text, ProtoUsage& usage, bool common)
      : text_(text), rest_(text), usage_(usage), common_(common) {}

  const Status& status() const { return status_; }
  bool ok() const { return status_.ok(); }
  bool common() const { return common_; }

  void Fail(std::string_view what) {
    if (!ok()) return;
    const auto line = 1 + std::ranges::count(text_.substr(0, text_.size() - rest_.size()), '\n');
    status_ = InvalidArgument("line " + std::to_string(line) + ": " + std::string(what));
    rest_ = {};
  }

  void NoteDifferenceFromProtoc() {
    if (common_) Fail("protoc reads this differently");
  }

  void Count(std::size_t tokens) {
    usage_.tokens += tokens;
    if (usage_.tokens > kMaxProtoTokens) Fail(kTooManyProtoTokens);
  }

  void CountElement() {
    if (++usage_.separators > 2 * kMaxSchemaElements) Fail(kTooManyProtoElements);
  }

  /// Whether `depth` is within the limit, and there has been no error.
  bool Admits(int depth) {
    if (depth > kMaxProtoNesting) Fail(kProtoTooDeep);
    return ok();
  }

  bool AtEnd() {
    for (;;) {
      while (!rest_.empty() && (rest_[0] == ' ' || rest_[0] == '\n' || rest_[0] == '\t' || rest_[0] == '\r')) {
        rest_.remove_prefix(1);
      }
      if (!rest_.starts_with('/')) return rest_.empty();
      if (rest_.starts_with("//")) {
        rest_.remove_prefix(std::min(rest_.find('\n'), rest_.size()));
      } else if (const std::size_t end = rest_.starts_with("/*") ? rest_.find("*/", 2) : rest_.npos;
                 end != rest_.npos) {
        rest_.remove_prefix(end + 2);
      } else {
        return rest_.empty();
      }
    }
  }

  bool At(char symbol) { return !AtEnd() && rest_[0] == symbol; }
  bool AtString() { return At('"') || At('\''); }

  bool Take(char symbol) {
    if (!At(symbol)) return false;
    rest_.remove_prefix(1);
    Count(1);
    return true;
  }

  void Expect(char symbol) {
    if (!Take(symbol)) Fail(std::string("expected ") + symbol);
  }

  /// False after an error too, so that every loop ends.
  bool Before(char closing) { return ok() && !Take(closing); }

  std::string Word() {
    Count(1);
    const std::size_t size = AtEnd() ? 0 : std::ranges::find_if_not(rest_, IsWordCharacter) - rest_.begin();
    std::string word(rest_.substr(0, size));
    rest_.remove_prefix(size);
    if (size == 0) Fail("expected a name or a number");
    if (common_ && StartsWithKeywordAndDot(word)) NoteDifferenceFromProtoc();
    return word;
  }

  /// A word, which may be in parentheses or brackets.
  std::string Name() {
    const char closing = Take('(') ? ')' : Take('[') ? ']' : ' ';
    std::string word = Word();
    if (closing != ' ') Expect(closing);
    return word;
  }

  std::int32_t Number(std::string_view word) {
    const bool hexadecimal = word.starts_with("0x") || word.starts_with("0X");
    if (hexadecimal) word.remove_prefix(2);
    if (!hexadecimal && word.size() > 1 && (word.starts_with('0') || word.starts_with("-0"))) {
      NoteDifferenceFromProtoc();
    }
    std::int32_t number = 0;
    const auto [end, error] = std::from_chars(word.begin(), word.end(), number, hexadecimal ? 16 : 10);
    if (error != std::errc() || end != word.end()) Fail("expected an integer");
    return number;
  }

  /// The bytes of adjacent strings.
  std::string String() {
    std::string bytes;
    while (AtString()) {
      const char quote = NextCharacter();
      for (char c = NextCharacter(); ok() && c != quote; c = NextCharacter()) bytes += c == '\\' ? Escaped() : c;
      Count(1);
    }
    return bytes;
  }

  std::string StringOrWord() { return AtString() ? String() : Word(); }

 private:
  static bool IsWordCharacter(char c) {
    return c == '_' || c == '-' || c == '.' || (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') ||
           (c >= 'A' && c <= 'Z');
  }

  /// protoc reads `repeated.a.B` as two words.
  static bool StartsWithKeywordAndDot(std::string_view word) {
    constexpr std::string_view kKeywords[] = {"optional.", "required.", "repeated.", "stream."};
    return std::ranges::any_of(kKeywords, [word](std::string_view keyword) { return word.starts_with(keyword); });
  }

  char NextCharacter() {
    if (rest_.empty()) Fail("a string does not end");
    if (rest_.empty()) return '\0';
    const char c = rest_[0];
    rest_.remove_prefix(1);
    return c;
  }

  char Escaped() {
    const bool hexadecimal = rest_.starts_with('x') || rest_.starts_with('X');
    const std::string_view digits = rest_.substr(hexadecimal ? 1 : 0, hexadecimal ? 2 : 3);
    unsigned code = 0;
    const auto [end, error] = std::from_chars(digits.begin(), digits.end(), code, hexadecimal ? 16 : 8);
    if (error == std::errc()) {
      rest_ = std::string_view(end, rest_.end());
      return static_cast<char>(code);
    }
    const char c = NextCharacter();
    if (c == 'u' || c == 'U') NoteDifferenceFromProtoc();
    const std::size_t control = std::string_view("abfnrtv").find(c);
    return control == std::string_view::npos ? c : "\a\b\f\n\r\t\v"[control];
  }

  const std::string_view text_;
  std::string_view rest_;
  ProtoUsage& usage_;
  const bool common_;
  Status status_;
};

/// A default as protoc writes it into a descriptor; unchanged if it does not suit the type.
std::string DefaultText(const ParsedField& field, const std::string& given) {
  if (!field.has_type() || field.type() == ParsedField::TYPE_STRING) return given;
  if (field.type() == ParsedField::TYPE_BYTES) return pb::CEscape(given);
  const std::string sign = given.starts_with('-') ? "-" : "";
  const std::string digits = given.substr(sign.size());
  if (digits.empty() || (digits[0] != '.' && (digits[0] < '0' || digits[0] > '9'))) return given;
  const bool real = field.type() == ParsedField::TYPE_FLOAT || field.type() == ParsedField::TYPE_DOUBLE;
  std::uint64_t whole = 0;
  if (pb::io::Tokenizer::ParseInteger(digits, std::numeric_limits<std::uint64_t>::max(), &whole)) {
    return sign + (real ? pb::SimpleDtoa(static_cast<double>(whole)) : std::to_string(whole));
  }
  double value = 0;
  const char* const last = digits.data() + digits.size();
  const auto [end, error] = std::from_chars(digits.data(), last, value);
  return real && error == std::errc() && end == last ? sign + pb::SimpleDtoa(value) : given;
}

void SetFieldType(const std::string& name, ParsedField& field) {
  const bool may_be_scalar = !name.empty() && name[0] >= 'a' && name[0] <= 'z';
  for (int i = 1; may_be_scalar && i <= pb::FieldDescriptor::MAX_TYPE; ++i) {
    const auto type = static_cast<pb::FieldDescriptor::Type>(i);
    const bool scalar = type != pb::FieldDescriptor::TYPE_GROUP && type != pb::FieldDescriptor::TYPE_MESSAGE &&
                        type != pb::FieldDescriptor::TYPE_ENUM;
    if (scalar && name == pb::FieldDescriptor::TypeName(type)) return field.set_type(static_cast<ParsedField::Type>(i));
  }
  field.set_type_name(name);
}

class JavaSyntaxParser {
 public:
  JavaSyntaxParser(std::string_view text, ProtoUsage& usage, bool common) : in_(text, usage, common) {}

  Status ReadFile(pb::FileDescriptorProto& file) {
    for (bool first = true; !in_.AtEnd(); first = false) {
      if (in_.Take(';')) continue;
      in_.CountElement();
      const std::string word = in_.Word();
      if (word == "syntax" && first) {
        ReadSyntax(file);
      } else if (word == "package") {
        file.set_package(in_.Name());
        in_.Expect(';');
      } else if (word == "import") {
        ReadImport(file);
      } else if (word == "option") {
        ReadOptionStatement(file);
      } else if (word == "message") {
        ReadMessage(in_.Name(), *file.add_message_type(), 1);
      } else if (word == "enum") {
        ReadEnum(*file.add_enum_type());
      } else if (word == "extend") {
        ReadExtensions(*file.mutable_extension(), 1);
      } else if (word == "service") {
        ReadService(*file.add_service());
      } else if (pb::DescriptorProto ignored; word == "reserved") {
        ReadReserved(ignored, 1);
      } else {
        in_.Fail("expected a declaration");
      }
    }
    return in_.status();
  }

 private:
  void ReadSyntax(pb::FileDescriptorProto& file) {
    in_.Expect('=');
    file.set_syntax(in_.String());
    proto3_ = file.syntax() == "proto3";
    if (!proto3_ && file.syntax() != "proto2") in_.Fail("the syntax must be proto2 or proto3");
    in_.Expect(';');
  }

  void ReadImport(pb::FileDescriptorProto& file) {
    std::string name = in_.StringOrWord();
    if (name == "public") file.add_public_dependency(file.dependency_size());
    if (name == "weak") file.add_weak_dependency(file.dependency_size());
    file.add_dependency(name == "public" || name == "weak" ? in_.StringOrWord() : std::move(name));
    in_.Expect(';');
  }

  /// The word after a statement's start in braces; empty after the closing brace.
  std::string NextStatement() {
    while (in_.Take(';')) {
    }
    in_.CountElement();
    return in_.Before('}') ? in_.Word() : std::string();
  }

  /// Appends a value in the text format.
  void ReadValue(std::string& out, int depth) {
    if (!in_.Admits(depth)) return;
    if (in_.Take('{')) {
      out += '{';
      ReadMembers(out, depth);
      out += '}';
    } else if (in_.Take('[')) {
      out += '[';
      while (in_.Before(']')) {
        ReadValue(out, depth + 1);
        if (!in_.At(']')) in_.Expect(',');
        if (!in_.At(']')) out += ", ";
      }
      out += ']';
    } else {
      out += in_.AtString() ? QuoteProtoString(in_.String()) : in_.Word();
    }
  }

  void ReadMembers(std::string& out, int depth) {
    while (in_.Before('}')) {
      out.append(in_.At('[') ? "[" + in_.Name() + "]" : in_.Name());
      while (in_.Take('.')) out.append(".").append(in_.Name());
      out += ": ";
      if (!in_.At('{')) in_.Expect(':');
      ReadValue(out, depth + 1);
      out += ", ";
      if (!in_.Take(',')) in_.Take(';');
    }
  }

  void AddNamePart(pb::UninterpretedOption& option, std::string_view name, bool extension) {
    in_.Count(kTokensOfOptionNamePart);
    if (!in_.Admits(option.name_size())) return;
    pb::UninterpretedOption::NamePart& part = *option.add_name();
    part.set_name_part(std::string(name));
    part.set_is_extension(extension);
  }

  void ReadOption(pb::UninterpretedOption& option) {
    do {
      const bool extension = in_.At('(') || in_.At('[');
      const std::string name = in_.Name();
      if (extension) AddNamePart(option, name, true);
      for (std::size_t start = 0; !extension && in_.ok() && start < name.size();) {
        const std::size_t end = std::min(name.find('.', start), name.size());
        AddNamePart(option, std::string_view(name).substr(start, end - start), false);
        start = end + 1;
      }
    } while (in_.Take('.') || in_.At('('));
    in_.Expect('=');
    if (in_.AtString()) return option.set_string_value(in_.String());
    if (in_.Take('{')) return ReadMembers(*option.mutable_aggregate_value(), 1);
    if (!in_.At('[')) return option.set_identifier_value(in_.Word());
    ReadValue(option.mutable_aggregate_value()->assign(kOptionListField), 1);
  }

  /// libprotobuf links a number only if it is stored as one.
  void TypeNumber(pb::UninterpretedOption& option) {
    using pb::io::Tokenizer;
    const bool negative = option.identifier_value().starts_with('-');
    const std::string digits = option.identifier_value().substr(negative ? 1 : 0);
    if (!in_.common() || digits.empty() || (digits[0] != '.' && (digits[0] < '0' || digits[0] > '9'))) return;
    option.clear_identifier_value();
    const std::uint64_t max = std::numeric_limits<std::uint64_t>::max() >> (negative ? 1 : 0);
    std::uint64_t whole = 0;
    if (Tokenizer::ParseInteger(digits, max, &whole)) {
      return negative ? option.set_negative_int_value(-static_cast<std::int64_t>(whole))
                      : option.set_positive_int_value(whole);
    }
    double real = 0;
    const char* const last = digits.data() + digits.size();
    const auto [end, error] = std::from_chars(digits.data(), last, real);
    if (error != std::errc() || end != last || digits.find_first_of(".eE") == std::string::npos) {
      in_.NoteDifferenceFromProtoc();
    }
    option.set_double_value(negative ? -real : real);
  }

  template <class Proto>
  void ReadOptionStatement(Proto& element) {
    pb::UninterpretedOption& option = *element.mutable_options()->add_uninterpreted_option();
    ReadOption(option);
    TypeNumber(option);
    in_.Expect(';');
  }

  /// The options in brackets, if any, and the end of the statement.
  WrittenOptions ReadOptionsAndEnd() {
    WrittenOptions options;
    if (in_.Take('[')) {
      do ReadOption(*options.Add());
      while (in_.Take(','));
      in_.Expect(']');
    }
    in_.Expect(';');
    return options;
  }

  /// "map" for a map, which is no type that could be defined.
  std::string ReadMapArgument(int depth) {
    std::string name = in_.Word();
    if (name != "map" || !in_.Admits(depth) || !in_.Take('<')) return name;
    for (const char end : {',', '>'}) {
      ReadMapArgument(depth + 1);
      in_.Expect(end);
    }
    return name;
  }

  void ReadMapEntry(pb::DescriptorProto& entry) {
    entry.mutable_options()->set_map_entry(true);
    for (const auto& [name, end] : {std::pair("key", ','), std::pair("value", '>')}) {
      ParsedField& field = *entry.add_field();
      field.set_name(name);
      field.set_number(entry.field_size());
      field.set_label(ParsedField::LABEL_OPTIONAL);
      SetFieldType(ReadMapArgument(1), field);
      in_.Expect(end);
    }
  }

  /// Adds the field to `message`, with the type of a map or a group. `word` is its first.
  void ReadField(std::string word, pb::DescriptorProto& message, bool in_oneof, int depth) {
    ParsedField& field = *message.add_field();
    field.set_label(word == "repeated"   ? ParsedField::LABEL_REPEATED
                    : word == "required" ? ParsedField::LABEL_REQUIRED
                                         : ParsedField::LABEL_OPTIONAL);
    if (in_oneof) field.set_oneof_index(message.oneof_decl_size() - 1);
    const bool labeled = word == "repeated" || word == "required" || word == "optional";
    if (proto3_ && word == "optional") field.set_proto3_optional(true);
    const bool map = word == "map" && in_.Take('<');
    if (labeled ? in_oneof || (proto3_ && word == "required") : !(proto3_ || in_oneof || map)) {
      return in_.Fail("a field has a wrong label");
    }
    if (labeled) word = in_.Word();
    if (map) ReadMapEntry(*message.add_nested_type());
    field.set_name(in_.Name());
    in_.Expect('=');
    field.set_number(in_.Number(in_.Word()));
    if (word == "group") {
      in_.NoteDifferenceFromProtoc();
      field.set_type(ParsedField::TYPE_GROUP);
      field.set_type_name(field.name());
      pb::LowerString(field.mutable_name());
      return ReadMessage(field.type_name(), *message.add_nested_type(), depth + 1);
    }
    if (map) {
      word = CamelCase("_" + field.name()) + "Entry";
      message.mutable_nested_type()->rbegin()->set_name(word);
      field.set_label(ParsedField::LABEL_REPEATED);
    }
    SetFieldType(word, field);
    for (pb::UninterpretedOption& option : ReadOptionsAndEnd()) AddFieldOption(std::move(option), field);
  }

  void AddFieldOption(pb::UninterpretedOption option, ParsedField& field) {
    const bool plain = option.name_size() == 1 && !option.name(0).is_extension();
    const std::string& value = option.has_string_value() ? option.string_value() : option.identifier_value();
    if (plain && option.name(0).name_part() == "default") {
      field.set_default_value(DefaultText(field, value));
    } else if (plain && option.name(0).name_part() == "json_name") {
      field.set_json_name(value);
    } else {
      TypeNumber(option);
      *field.mutable_options()->add_uninterpreted_option() = std::move(option);
    }
  }

  /// `beyond` is 1 if the range excludes its end.
  template <class Range>
  void ReadRange(Range& range, int beyond) {
    constexpr std::int32_t kMaxInt = std::numeric_limits<std::int32_t>::max();
    in_.CountElement();
    range.set_start(in_.Number(in_.Word()));
    std::int32_t last = range.start();
    if (!in_.At(',') && !in_.At(';') && !in_.At('[')) {
      if (in_.Word() != "to") in_.Fail("expected the end of a range");
      const std::string word = in_.Word();
      last = word != "max" ? in_.Number(word) : beyond == 1 ? pb::FieldDescriptor::kMaxNumber : kMaxInt;
    }
    range.set_end(std::min(last, kMaxInt - beyond) + beyond);
  }

  template <class Proto>
  void ReadReserved(Proto& type, int beyond) {
    do {
      if (in_.AtString()) {
        in_.CountElement();
        type.add_reserved_name(in_.String());
      } else {
        ReadRange(*type.add_reserved_range(), beyond);
      }
    } while (in_.Take(','));
    in_.Expect(';');
  }

  void ReadExtensionRanges(pb::DescriptorProto& message) {
    const int first = message.extension_range_size();
    do ReadRange(*message.add_extension_range(), 1);
    while (in_.Take(','));
    WrittenOptions options = ReadOptionsAndEnd();
    for (pb::UninterpretedOption& option : options) TypeNumber(option);
    for (int i = first; i < message.extension_range_size() && in_.ok(); ++i) {
      for (const pb::UninterpretedOption& option : options) {
        in_.Count(kTokensOfOptionNamePart + option.ByteSizeLong());
        *message.mutable_extension_range(i)->mutable_options()->add_uninterpreted_option() = option;
      }
    }
  }

  void ReadOneof(pb::DescriptorProto& message, int depth) {
    pb::OneofDescriptorProto& oneof = *message.add_oneof_decl();
    oneof.set_name(in_.Name());
    in_.Expect('{');
    for (std::string word; !(word = NextStatement()).empty();) {
      word == "option" ? ReadOptionStatement(oneof) : ReadField(word, message, true, depth);
    }
  }

  /// Java drops groups here. A map keeps its field, but gets no entry, which would take a message's position.
  void ReadExtensions(pb::RepeatedPtrField<ParsedField>& extensions, int depth) {
    const std::string extendee = in_.Name();
    in_.Expect('{');
    pb::DescriptorProto body;
    for (std::string word; !(word = NextStatement()).empty();) {
      word == "option" ? ReadOptionStatement(body) : ReadField(word, body, false, depth);
    }
    for (ParsedField& field : *body.mutable_field()) {
      in_.Count(extendee.size() / 16);
      if (!in_.ok() || field.type() == ParsedField::TYPE_GROUP) continue;
      field.set_extendee(extendee);
      *extensions.Add() = std::move(field);
    }
  }

  void ReadMessage(const std::string& name, pb::DescriptorProto& message, int depth) {
    message.set_name(name);
    if (in_.Admits(depth)) in_.Expect('{');
    for (std::string word; !(word = NextStatement()).empty();) {
      if (word == "option") {
        ReadOptionStatement(message);
      } else if (word == "reserved") {
        ReadReserved(message, 1);
      } else if (word == "message") {
        ReadMessage(in_.Name(), *message.add_nested_type(), depth + 1);
      } else if (word == "enum") {
        ReadEnum(*message.add_enum_type());
      } else if (word == "extend") {
        ReadExtensions(*message.mutable_extension(), depth + 1);
      } else if (word == "oneof") {
        ReadOneof(message, depth + 1);
      } else if (word == "extensions") {
        ReadExtensionRanges(message);
      } else {
        ReadField(word, message, false, depth);
      }
    }
    for (ParsedField& field : *message.mutable_field()) {
      if (!field.proto3_optional()) continue;
      field.set_oneof_index(message.oneof_decl_size());
      message.add_oneof_decl()->set_name("_" + field.name());
    }
  }

  void ReadEnum(pb::EnumDescriptorProto& type) {
    type.set_name(in_.Name());
    in_.Expect('{');
    for (std::string word; !(word = NextStatement()).empty();) {
      if (word == "option") {
        ReadOptionStatement(type);
      } else if (word == "reserved") {
        ReadReserved(type, 0);
      } else {
        pb::EnumValueDescriptorProto& value = *type.add_value();
        value.set_name(word);
        in_.Expect('=');
        value.set_number(in_.Number(in_.Word()));
        WrittenOptions options = ReadOptionsAndEnd();
        for (pb::UninterpretedOption& option : options) TypeNumber(option);
        if (!options.empty()) value.mutable_options()->mutable_uninterpreted_option()->Swap(&options);
      }
    }
  }

  /// Returns whether it is a stream.
  bool ReadArgument(std::string& type) {
    in_.Expect('(');
    type = in_.Word();
    const bool stream = type == "stream";
    if (stream) type = in_.Word();
    in_.Expect(')');
    return stream;
  }

  void ReadMethod(pb::MethodDescriptorProto& method) {
    method.set_name(in_.Name());
    if (ReadArgument(*method.mutable_input_type())) method.set_client_streaming(true);
    if (in_.Word() != "returns") in_.Fail("expected returns");
    if (ReadArgument(*method.mutable_output_type())) method.set_server_streaming(true);
    if (!in_.Take('{')) return in_.Expect(';');
    for (std::string word; !(word = NextStatement()).empty();) {
      word == "option" ? ReadOptionStatement(method) : in_.Fail("expected an option");
    }
  }

  void ReadService(pb::ServiceDescriptorProto& service) {
    service.set_name(in_.Name());
    in_.Expect('{');
    for (std::string word; !(word = NextStatement()).empty();) {
      if (word == "option") {
        ReadOptionStatement(service);
      } else {
        word == "rpc" ? ReadMethod(*service.add_method()) : in_.Fail("expected a method");
      }
    }
  }

  JavaScanner in_;
  bool proto3_ = false;
};

}  // namespace

Status ParseJavaSyntax(std::string_view text, ProtoUsage* usage, pb::FileDescriptorProto* file) {
  return JavaSyntaxParser(text, *usage, false).ReadFile(*file);
}

Status ParseCommonSyntax(std::string_view text, ProtoUsage* usage, pb::FileDescriptorProto* file) {
  return JavaSyntaxParser(text, *usage, true).ReadFile(*file);
}

std::size_t CountProtoMarks(std::string_view text) {
  std::size_t marks = 0;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == ';' || c == ',' || c == '{') ++marks;
    if (c == '"' || c == '\'') {
      for (++i; i < text.size() && text[i] != c; ++i) i += text[i] == '\\' ? 1 : 0;
    } else if (c == '/' && text.substr(i).starts_with("//")) {
      i = std::min(text.find('\n', i), text.size());
    } else if (c == '/' && text.substr(i).starts_with("/*")) {
      i = std::min(text.find("*/", i + 2), text.size()) + 1;
    }
  }
  return marks;
}

}  // namespace lakestream::schema
