#include "schema/protobuf/proto_file.h"

#include <google/protobuf/compiler/parser.h>
#include <google/protobuf/descriptor.h>
#include <google/protobuf/io/tokenizer.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/try.h"
#include "codec/base64.h"
#include "schema/protobuf/builtin_files.h"
#include "schema/protobuf/java_syntax.h"
#include "schema/protobuf/protobuf_schema.h"

namespace lakestream::schema {
namespace {

constexpr std::size_t kMaxProtoNameBytes = 512;

/// Notes whether libprotobuf has reported an error.
class ProtoErrors final : public pb::io::ErrorCollector {
 public:
  void AddError(int, pb::io::ColumnNumber, const std::string&) override { empty_ = false; }
  bool empty() const { return empty_; }

 private:
  bool empty_ = true;
};

/// Bounds the parser's work. It recurses without a limit on brackets and on the parts of a dotted name, and it copies
/// the options of an `extensions` statement to each of its ranges.
Status CheckProtoTokens(std::string_view text, ProtoUsage* usage, ProtoErrors& errors) {
  constexpr std::string_view kBrackets = "{}[]<>()";
  pb::io::ArrayInputStream input(text.data(), static_cast<int>(text.size()));
  pb::io::Tokenizer tokenizer(&input, &errors);
  std::array<int, 4> depths = {};
  int dots = 0;
  std::size_t ranges = 0;  // of the current `extensions` statement
  bool in_option = false;
  while (tokenizer.Next() && errors.empty()) {
    const std::string_view token = tokenizer.current().text;
    const bool in_list = depths[1] > 0;
    usage->tokens += in_list && ranges > 1 ? ranges * (4 + token.size() / 16) : 1;
    if (token == "." && (in_option || in_list)) usage->tokens += kTokensOfOptionNamePart;
    in_option = token == "option" || (in_option && token != "=");
    if (usage->tokens > kMaxProtoTokens) return InvalidArgument(kTooManyProtoTokens);
    if (!in_list && token == "extensions") ranges = 1;
    if (tokenizer.current().type != pb::io::Tokenizer::TYPE_SYMBOL) continue;
    const char symbol = token[0];
    if (!in_list && (symbol == ';' || symbol == '=')) ranges = 0;
    if (!in_list && symbol == ',' && ranges > 0) ++ranges;
    if (!in_list && (symbol == ';' || symbol == ',') && ++usage->separators > 2 * kMaxSchemaElements) {
      return InvalidArgument(kTooManyProtoElements);
    }
    dots = symbol == '.' ? dots + 1 : symbol == '(' || symbol == ')' ? dots : 0;
    const std::size_t bracket = kBrackets.find(symbol);
    if (bracket != std::string_view::npos) {
      int& depth = depths[bracket / 2];
      depth = bracket % 2 == 0 ? depth + 1 : std::max(depth - 1, 0);
    }
    if (std::max(dots, std::ranges::max(depths)) > kMaxProtoNesting) {
      return InvalidArgument(kProtoTooDeep);
    }
  }
  return OkStatus();
}

Status ParseProtoText(std::string_view text, bool protoc_first, ProtoUsage* usage, pb::FileDescriptorProto* file) {
  ProtoUsage before = *usage;
  if (!protoc_first && ParseCommonSyntax(text, usage, file).ok()) return OkStatus();
  file->Clear();
  before.protoc_marks += CountProtoMarks(text);
  *usage = before;
  ProtoErrors errors;
  LS_TRY(CheckProtoTokens(text, usage, errors));
  if (errors.empty()) {
    pb::io::ArrayInputStream input(text.data(), static_cast<int>(text.size()));
    pb::io::Tokenizer tokenizer(&input, &errors);
    pb::compiler::Parser parser;
    parser.RecordErrorsTo(&errors);
    if (parser.Parse(&tokenizer, file)) return OkStatus();
  }
  file->Clear();
  *usage = before;
  return ParseJavaSyntax(text, usage, file);
}

bool IsProtoWord(std::string_view text, std::string_view punctuation) {
  return std::ranges::all_of(text, [punctuation](char c) {
    return c == '_' || (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') ||
           punctuation.find(c) != std::string_view::npos;
  });
}

/// Whether the field can be printed and decoded. A descriptor may hold anything.
bool IsWellFormed(const pb::FieldDescriptorProto& field) {
  using Proto = pb::FieldDescriptorProto;
  const Proto::Type type = field.type();
  const bool named =
      !field.has_type() || type == Proto::TYPE_MESSAGE || type == Proto::TYPE_ENUM || type == Proto::TYPE_GROUP;
  const bool quoted = type == Proto::TYPE_STRING || type == Proto::TYPE_BYTES;
  return named != field.type_name().empty() && (quoted || IsProtoWord(field.default_value(), "+-."));
}

/// Removes what only some compilers write into a descriptor, and checks its names and its size.
/// `scope_bytes` is the length of the enclosing full name.
Status TidyDescriptor(pb::Message& message, bool from_text, std::size_t scope_bytes, std::size_t* elements) {
  if (++*elements > kMaxSchemaElements) return InvalidArgument(kTooManyProtoElements);
  const pb::Descriptor* const kind = message.GetDescriptor();
  if (kind == pb::UninterpretedOption::descriptor()) {
    // Its text has not passed CheckProtoTokens.
    return from_text ? OkStatus() : InvalidArgument("the descriptor has uninterpreted options");
  }
  if (kind == pb::FieldDescriptorProto::descriptor()) {
    auto& field = static_cast<pb::FieldDescriptorProto&>(message);
    if (field.has_json_name() && field.json_name() == CamelCase(field.name())) field.clear_json_name();
    if (!IsWellFormed(field)) return InvalidArgument("a field has an invalid type or default");
    // Most elements are such fields, and reflection is slow.
    if (from_text && !field.has_options() && scope_bytes + field.name().size() < kMaxProtoNameBytes) return OkStatus();
  }
  if (kind == pb::DescriptorProto::descriptor()) {
    const auto& type = static_cast<const pb::DescriptorProto&>(message);
    for (const pb::FieldDescriptorProto& field : type.field()) {
      if (field.has_oneof_index() && (field.oneof_index() < 0 || field.oneof_index() >= type.oneof_decl_size())) {
        return InvalidArgument("a field is in a oneof that does not exist");
      }
    }
  }
  const pb::Reflection* const reflection = message.GetReflection();
  std::vector<const pb::FieldDescriptor*> fields;
  reflection->ListFields(message, &fields);
  for (const pb::FieldDescriptor* field : fields) {
    const std::string_view member = field->name();
    if (field->type() == pb::FieldDescriptor::TYPE_STRING) {
      const bool declares = member == "name" || member == "package";
      if (!declares && member != "type_name" && member != "extendee" && !member.ends_with("put_type")) continue;
      const std::string name = reflection->GetString(message, field);
      // The parser of a text has checked its names.
      if (!from_text && !IsProtoWord(name, member == "name" ? "" : ".")) {
        return InvalidArgument("a name has an invalid character");
      }
      if (declares) scope_bytes += name.size() + 1;
      if (scope_bytes > kMaxProtoNameBytes) return InvalidArgument("a full name has more than 512 bytes");
    }
    if (field->type() != pb::FieldDescriptor::TYPE_MESSAGE) continue;
    for (int i = 0; i < (field->is_repeated() ? reflection->FieldSize(message, field) : 1); ++i) {
      pb::Message* const child = field->is_repeated() ? reflection->MutableRepeatedMessage(&message, field, i)
                                                      : reflection->MutableMessage(&message, field);
      LS_TRY(TidyDescriptor(*child, from_text, scope_bytes, elements));
    }
  }
  return OkStatus();
}

std::vector<ProtoFile> ReadWellKnownFiles() {
  std::vector<ProtoFile> files;
  for (const char* name : {"any", "source_context", "type", "api", "descriptor", "duration", "empty", "field_mask",
                           "struct", "timestamp", "wrappers"}) {
    const pb::FileDescriptor* const linked =
        pb::DescriptorPool::generated_pool()->FindFileByName("google/protobuf/" + std::string(name) + ".proto");
    if (linked != nullptr) linked->CopyTo(&files.emplace_back().proto);
  }
  for (const auto& [name, text] : BuiltinProtoFiles()) {
    ProtoUsage usage;
    files.push_back(ReadProtoFile(name, text, true, &usage).value());
  }
  return files;
}

}  // namespace

Result<ProtoFile> ReadProtoFile(const std::string& name, std::string_view text, bool protoc_first, ProtoUsage* usage) {
  ProtoFile file;
  file.from_text = !IsSerializedProtobuf(text);
  if (file.from_text) {
    LS_TRY(ParseProtoText(text, protoc_first, usage, &file.proto));
  } else {
    const Result<std::string> bytes = Base64Decode(text);
    if (!bytes.ok() || !file.proto.ParseFromString(*bytes)) {
      return InvalidArgument("the schema is neither a .proto file nor a FileDescriptorProto in Base64");
    }
    const std::string& syntax = file.proto.syntax();
    if (!syntax.empty() && syntax != "proto2" && syntax != "proto3") {
      return InvalidArgument("the syntax must be proto2 or proto3");
    }
    file.from_java = file.proto.name() == kRootFileName;
  }
  file.proto.clear_source_code_info();
  file.proto.clear_name();
  LS_TRY(TidyDescriptor(file.proto, file.from_text, 0, &usage->elements));
  file.proto.set_name(name);
  return file;
}

const std::vector<ProtoFile>& WellKnownFiles() {
  static const std::vector<ProtoFile> kFiles = ReadWellKnownFiles();
  return kFiles;
}

bool IsMapEntry(const pb::DescriptorProto& message) {
  const auto says_so = [](const pb::UninterpretedOption& option) {
    return option.name(0).name_part() == "map_entry" && option.identifier_value() == "true";
  };
  const auto is_plain = [&message](int index) {
    const pb::FieldDescriptorProto& field = message.field(index);
    return field.number() == index + 1 && !field.has_oneof_index() &&
           field.label() != pb::FieldDescriptorProto::LABEL_REPEATED;
  };
  return message.field_size() == 2 && is_plain(0) && is_plain(1) && message.field(0).type_name().empty() &&
         (message.options().map_entry() || std::ranges::any_of(message.options().uninterpreted_option(), says_so));
}

std::string CamelCase(std::string_view name) {
  std::string camel;
  for (std::size_t i = 0; i < name.size(); ++i) {
    const bool upper = i > 0 && name[i - 1] == '_' && name[i] >= 'a' && name[i] <= 'z';
    if (name[i] != '_') camel += upper ? static_cast<char>(name[i] - 'a' + 'A') : name[i];
  }
  return camel;
}

}  // namespace lakestream::schema
