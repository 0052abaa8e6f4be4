#include "schema/protobuf/proto_printer.h"

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "schema/schema.h"

namespace lakestream::schema {
namespace {

constexpr std::size_t kMaxPrintedBytes = 8 * kMaxSchemaBytes;

class ProtoPrinter {
 public:
  ProtoPrinter(const ProtoFile& file, const ProtoSymbols& symbols, ProtoOptionPrinter& options, bool normalize)
      : file_(file), symbols_(symbols), options_(options), normalize_(normalize) {}

  Result<std::string> Print(const ProtoSymbol& package) {
    const pb::FileDescriptorProto& proto = file_.proto;
    Line(proto3() ? "syntax = \"proto3\";" : "syntax = \"proto2\";");
    if (!proto.package().empty()) Line("package " + proto.package() + ";");
    PrintImports();
    PrintOptions(proto.options(), package);
    Line("");
    for (const auto& message : proto.message_type()) PrintMessage(message, "message " + message.name());
    for (const auto& type : proto.enum_type()) PrintEnum(type, package);
    PrintExtensions(proto.extension(), package);
    for (const auto& service : proto.service()) PrintService(service, package);
    if (full()) return InvalidArgument("the schema is larger than 8 MiB with full type names");
    return std::move(out_);
  }

 private:
  using FieldProto = pb::FieldDescriptorProto;
  /// The nested messages that are printed as part of a field.
  using Folded = std::map<const FieldProto*, const pb::DescriptorProto*>;

  bool proto3() const { return file_.proto.syntax() == "proto3"; }
  bool full() const { return out_.size() > kMaxPrintedBytes; }

  void Line(std::string_view text) {
    if (!full()) out_.append(2 * depth_, ' ').append(text).push_back('\n');
  }
  void Open(const std::string& head) {
    Line(head + " {");
    ++depth_;
  }
  void Close() {
    --depth_;
    Line("}");
  }

  template <class Item, class Key>
  std::vector<const Item*> Ordered(const pb::RepeatedPtrField<Item>& items, Key key) const {
    std::vector<const Item*> ordered;
    for (const Item& item : items) ordered.push_back(&item);
    if (normalize_) {
      std::ranges::stable_sort(
          ordered, [&key](const Item* a, const Item* b) { return std::invoke(key, *a) < std::invoke(key, *b); });
    }
    return ordered;
  }

  // Java drops weak imports.
  void PrintImports() {
    const pb::FileDescriptorProto& proto = file_.proto;
    const std::set<int> exported(proto.public_dependency().begin(), proto.public_dependency().end());
    const std::set<int> weak(proto.weak_dependency().begin(), proto.weak_dependency().end());
    std::vector<std::string> lines;
    for (const bool is_public : {false, true}) {
      for (int i = 0; i < proto.dependency_size(); ++i) {
        if (weak.contains(i) || exported.contains(i) != is_public) continue;
        lines.push_back((is_public ? "import public " : "import ") + QuoteProtoString(proto.dependency(i)) + ";");
      }
    }
    if (normalize_) {
      std::ranges::sort(lines);
      lines.erase(std::unique(lines.begin(), lines.end()), lines.end());
    }
    if (!lines.empty()) Line("");
    for (const std::string& line : lines) Line(line);
  }

  void PrintOptions(const pb::Message& options, const ProtoSymbol& scope) {
    for (const std::string& option : options_.Print(options, scope)) Line("option " + option + ";");
  }

  static std::string Bracketed(const std::vector<std::string>& options) {
    std::string text;
    for (const std::string& option : options) text.append(text.empty() ? " [" : ", ").append(option);
    return text.empty() ? text : text + "]";
  }

  static std::string RangeText(std::int64_t first, std::int64_t last) {
    if (first == last) return std::to_string(first);
    return std::to_string(first) + " to " + (last >= pb::FieldDescriptor::kMaxNumber ? "max" : std::to_string(last));
  }

  /// A message's ranges exclude their end, and an enum's include it.
  template <class Proto>
  void PrintReserved(const Proto& type, int beyond) {
    for (const auto* range : Ordered(type.reserved_range(), [](const auto& one) { return one.start(); })) {
      Line("reserved " + RangeText(range->start(), std::int64_t{range->end()} - beyond) + ";");
    }
    for (const std::string* name : Ordered(type.reserved_name(), std::identity())) {
      Line("reserved " + QuoteProtoString(*name) + ";");
    }
  }

  std::string TypeText(const FieldProto& field, const ProtoSymbol& scope) const {
    if (!field.type_name().empty()) return symbols_.FullTypeName(scope, field.type_name());
    return pb::FieldDescriptor::TypeName(static_cast<pb::FieldDescriptor::Type>(field.type()));
  }

  std::string_view LabelText(const FieldProto& field) const {
    if (field.label() == FieldProto::LABEL_REPEATED) return "repeated ";
    if (field.proto3_optional()) return "optional ";
    if (proto3() || field.has_oneof_index()) return "";
    return field.label() == FieldProto::LABEL_REQUIRED ? "required " : "optional ";
  }

  void PrintField(const FieldProto& field, const ProtoSymbol& scope, const Folded& folded) {
    if (full()) return;
    std::vector<std::string> options = options_.Print(field.options(), scope);
    if (field.has_default_value()) {
      std::string value = field.default_value();
      if (field.type() == FieldProto::TYPE_STRING) value = QuoteProtoString(value);
      // The default of bytes is escaped already.
      if (field.type() == FieldProto::TYPE_BYTES) value.insert(0, 1, '"').push_back('"');
      options.push_back("default = " + value);
    }
    if (field.has_json_name()) options.push_back("json_name = " + QuoteProtoString(field.json_name()));
    const std::string tail = " = " + std::to_string(field.number()) + Bracketed(options);
    const std::string label(LabelText(field));
    const auto found = folded.find(&field);
    const pb::DescriptorProto* message = found == folded.end() ? nullptr : found->second;
    if (message == nullptr && normalize_ && field.label() == FieldProto::LABEL_REPEATED) {
      const ProtoSymbol* const type = symbols_.FindType(scope, field.type_name());
      if (type != nullptr && type->message != nullptr && IsMapEntry(*type->message)) message = type->message;
    }
    if (message == nullptr) return Line(label + TypeText(field, scope) + " " + field.name() + tail + ";");
    const pb::DescriptorProto& inner = *message;
    if (field.type() == FieldProto::TYPE_GROUP) return PrintMessage(inner, label + "group " + inner.name() + tail);
    const ProtoSymbol& entry = symbols_.Of(inner);
    Line("map<" + TypeText(inner.field(0), entry) + ", " + TypeText(inner.field(1), entry) + "> " + field.name() +
         tail + ";");
  }

  /// Whether `map<>` says all that there is to say about the entry.
  bool CanBeMap(const FieldProto& field, const pb::DescriptorProto& entry) const {
    return file_.IsImplicit(entry) ||
           (IsMapEntry(entry) && field.label() == FieldProto::LABEL_REPEATED &&
            entry.name() == CamelCase("_" + field.name()) + "Entry" && entry.nested_type().empty() &&
            entry.enum_type().empty() && entry.field(0).name() == "key" && entry.field(1).name() == "value");
  }

  Folded FindFolded(const pb::DescriptorProto& message, const ProtoSymbol& scope) const {
    std::map<const pb::DescriptorProto*, const FieldProto*> users;
    for (const FieldProto& field : message.field()) {
      if (message.nested_type().empty()) break;
      const ProtoSymbol* const type = symbols_.FindType(scope, field.type_name());
      if (type == nullptr || type->parent != &scope || type->message == nullptr) continue;
      const bool group = field.type() == FieldProto::TYPE_GROUP;
      if (group ? file_.from_text : CanBeMap(field, *type->message)) users.emplace(type->message, &field);
    }
    Folded folded;
    bool followed = false;  // by a message whose position counts
    for (int i = message.nested_type_size(); i-- > 0;) {
      const pb::DescriptorProto& nested = message.nested_type(i);
      const auto user = users.find(&nested);
      followed = followed || user == users.end();
      if (user == users.end()) continue;
      const bool written_inline = file_.IsImplicit(nested) || user->second->type() == FieldProto::TYPE_GROUP;
      if (written_inline || !followed) folded.emplace(user->second, &nested);
    }
    return folded;
  }

  void PrintFields(const pb::DescriptorProto& message, const ProtoSymbol& scope, const Folded& folded) {
    std::vector<int> oneofs;  // by their first fields
    std::map<int, std::vector<const FieldProto*>> members;
    for (const FieldProto* field : Ordered(message.field(), &FieldProto::number)) {
      if (!field->has_oneof_index() || field->proto3_optional()) {
        PrintField(*field, scope, folded);
        continue;
      }
      if (!members.contains(field->oneof_index())) oneofs.push_back(field->oneof_index());
      members[field->oneof_index()].push_back(field);
    }
    for (const int index : oneofs) {
      Open("oneof " + message.oneof_decl(index).name());
      PrintOptions(message.oneof_decl(index).options(), scope);
      for (const FieldProto* field : members[index]) PrintField(*field, scope, folded);
      Close();
    }
  }

  void PrintMessage(const pb::DescriptorProto& message, const std::string& head) {
    if (normalize_ && IsMapEntry(message)) return;
    const ProtoSymbol& scope = symbols_.Of(message);
    const Folded folded = FindFolded(message, scope);
    Open(head);
    PrintReserved(message, 1);
    PrintOptions(message.options(), scope);
    PrintFields(message, scope, folded);
    for (const auto* range : Ordered(message.extension_range(), &pb::DescriptorProto::ExtensionRange::start)) {
      Line("extensions " + RangeText(range->start(), std::int64_t{range->end()} - 1) +
           Bracketed(options_.Print(range->options(), scope)) + ";");
    }
    PrintExtensions(message.extension(), scope);
    std::set<const pb::DescriptorProto*> printed;
    for (const auto& [field, nested] : folded) printed.insert(nested);
    for (const auto& nested : message.nested_type()) {
      if (!printed.contains(&nested)) PrintMessage(nested, "message " + nested.name());
    }
    for (const auto& type : message.enum_type()) PrintEnum(type, scope);
    Close();
  }

  void PrintEnum(const pb::EnumDescriptorProto& type, const ProtoSymbol& scope) {
    Open("enum " + type.name());
    PrintReserved(type, 0);
    PrintOptions(type.options(), scope);
    // Negative values go last, since proto3 requires zero to be first.
    const auto key = [](const pb::EnumValueDescriptorProto& value) {
      return std::pair(static_cast<std::uint32_t>(value.number()), std::string_view(value.name()));
    };
    for (const auto* value : Ordered(type.value(), key)) {
      Line(value->name() + " = " + std::to_string(value->number()) +
           Bracketed(options_.Print(value->options(), scope)) + ";");
    }
    Close();
  }

  void PrintExtensions(const pb::RepeatedPtrField<FieldProto>& fields, const ProtoSymbol& scope) {
    std::map<std::string, std::vector<const FieldProto*>> by_type;
    for (const FieldProto* field : Ordered(fields, &FieldProto::number)) {
      by_type[symbols_.FullTypeName(scope, field->extendee())].push_back(field);
    }
    for (const auto& [type, extensions] : by_type) {
      Open("extend " + type);
      for (const FieldProto* field : extensions) PrintField(*field, scope, {});
      Close();
    }
  }

  void PrintService(const pb::ServiceDescriptorProto& service, const ProtoSymbol& scope) {
    const auto argument = [&](bool stream, const std::string& type) {
      return (stream ? "(stream " : "(") + symbols_.FullTypeName(scope, type) + ")";
    };
    Open("service " + service.name());
    PrintOptions(service.options(), scope);
    for (const pb::MethodDescriptorProto& method : service.method()) {
      Open("rpc " + method.name() + " " + argument(method.client_streaming(), method.input_type()) + " returns " +
           argument(method.server_streaming(), method.output_type()));
      PrintOptions(method.options(), scope);
      Close();
    }
    Close();
  }

  const ProtoFile& file_;
  const ProtoSymbols& symbols_;
  ProtoOptionPrinter& options_;
  const bool normalize_;
  std::string out_;
  std::size_t depth_ = 0;
};

}  // namespace

Result<std::string> PrintProtoFile(const ProtoFile& file, const ProtoSymbol& package, const ProtoSymbols& symbols,
                                   ProtoOptionPrinter& options, bool normalize) {
  return ProtoPrinter(file, symbols, options, normalize).Print(package);
}

}  // namespace lakestream::schema
