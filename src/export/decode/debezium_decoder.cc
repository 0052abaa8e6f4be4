#include "export/decode/debezium_decoder.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "export/decode/connect_schema.h"
#include "export/decode/connect_values.h"
#include "export/decode/event_wrapping.h"
#include "schema/store/writer_schemas.h"

namespace lakestream {
namespace {

// The transform ExtractNewRecordState uses the first two names too.
constexpr std::string_view kDeletedField = "__deleted";
constexpr std::string_view kOperationField = "__op";
constexpr std::string_view kSourceTimeField = "__source_time";

Result<JsonValue> ParseEventJson(std::string_view text) {
  std::size_t values_left = std::size_t{1} << 19;
  return schema::ParseBoundedJson(text, "value", &values_left);
}

JsonValue ExtractMember(JsonValue& object, std::string_view name) {
  const auto found = std::ranges::find(object.members, name, &JsonMember::name);
  if (found == object.members.end()) return JsonValue();
  JsonValue value = std::move(found->value);
  object.members.erase(found);
  return value;
}

/// Older releases of Debezium have only milliseconds.
JsonValue SourceMicros(const JsonValue& source) {
  if (const JsonValue& exact = MemberOrNull(source, "ts_us"); exact.kind == JsonValue::Kind::kInt) return exact;
  JsonValue time = MemberOrNull(source, "ts_ms");
  if (time.kind != JsonValue::Kind::kInt || __builtin_mul_overflow(time.integer, 1000, &time.integer))
    return JsonValue();
  return time;
}

/// Replaces each wrapper in the JSON of a Protobuf value with its scalar.
void UnwrapScalars(const schema::Type& type, JsonValue& value) {
  if (IsProtobufWrapper(type)) {
    value = ExtractMember(value, "value");
    return;
  }
  if (type.kind == schema::Kind::kArray) {
    for (JsonValue& item : value.items) UnwrapScalars(*type.element, item);
  }
  for (std::size_t i = 0; i < std::min(type.fields.size(), value.members.size()); ++i) {
    if (type.fields[i].name == value.members[i].name) UnwrapScalars(*type.fields[i].type, value.members[i].value);
  }
}

std::string FieldSignature(const TableColumn& type) {
  std::string text = type.field + '\0' + (type.placeholder ? "" : DescribeType(type));
  for (const TableColumn& child : type.children) text.append("<").append(FieldSignature(child)).append(">");
  return text;
}

class DebeziumDecoder final : public RowDecoder {
 public:
  explicit DebeziumDecoder(const TableSchema& table) : RowDecoder(table), writers_(table.writers.get()) {}

  std::string AppendRow(std::string_view value) override {
    const Status read = reader_.Read(value, writers_);
    if (!read.ok() || !reader_.has_row()) {
      AppendNullRow();
      return std::string(read.message());
    }
    if (!reader_.TakeNewColumns().empty()) samples().emplace_back(value);
    return reader_.AppendTo(columns());
  }

  RowChange last_change() const override { return reader_.change(); }

 private:
  const schema::WriterSchemas* const writers_;
  ChangeEventReader reader_;
};

}  // namespace

Status ChangeEventReader::Read(std::string_view value, const schema::WriterSchemas* writers) {
  change_ = RowChange::kInsert;
  const bool framed = writers != nullptr && !schema::FramePrefixOf(value).empty();
  LS_ASSIGN(JsonValue event, framed ? ReadRegistered(value, *writers) : ReadJson(value));
  const auto is_row = [](const TableColumn& field) {
    return field.type == ColumnType::kStruct && field.field == "after";
  };
  const EventWrapping wrapping =
      WrappingOf(event, !prefix_.empty() && std::ranges::any_of(value_type_.children, is_row));
  if (wrapping == EventWrapping::kOther) {
    return InvalidArgument("the change event has an unsupported wrapping; send Debezium's envelope or a flattened row");
  }
  const bool envelope = wrapping == EventWrapping::kEnvelope;
  const JsonValue operation = MemberOrNull(event, envelope ? "op" : kOperationField);
  const JsonValue deleted = ExtractMember(event, kDeletedField);
  if (operation.text == "u") change_ = RowChange::kUpdate;
  if (operation.text == "t") change_ = RowChange::kTruncate;
  if (operation.text == "d" || event.kind == JsonValue::Kind::kNull || deleted.boolean || deleted.text == "true") {
    change_ = RowChange::kDelete;
  }
  if (!has_row()) return OkStatus();
  JsonValue source_time = SourceMicros(MemberOrNull(event, "source"));
  row_ = envelope ? ExtractMember(event, "after") : std::move(event);
  if (envelope && row_.kind == JsonValue::Kind::kString) {
    return InvalidArgument("the change event has text for a row; MongoDB needs the transform ExtractNewDocumentState");
  }
  if (row_.kind != JsonValue::Kind::kObject) return InvalidArgument("the value is not a change event with a row");
  if (prefix_.empty() || described_envelope_ != envelope) DescribeRow(envelope);
  if (envelope && row_.Find(kOperationField) == nullptr) row_.Add(kOperationField, operation);
  if (envelope && row_.Find(kSourceTimeField) == nullptr) row_.Add(kSourceTimeField, std::move(source_time));
  return OkStatus();
}

Result<JsonValue> ChangeEventReader::ReadRegistered(std::string_view value, const schema::WriterSchemas& writers) {
  LS_ASSIGN(const std::shared_ptr<const schema::Schema> writer, writers.Find(value));
  LS_ASSIGN(const schema::FramedRecord record, schema::OpenFrame(*writer, value));
  if (const std::string_view prefix = schema::FramePrefixOf(value); prefix != prefix_ || record.type != registered_) {
    UseSchema(std::string(prefix), record.type, DescribeRegisteredType(*writer, *record.type));
  }
  if (writer->language == schema::Language::kJson) return ParseEventJson(record.body);
  LS_ASSIGN(const std::string json, bodies_.ToJson(*writer, value));
  // Names and symbols come from the schema, so a short record can have a long text.
  if (json.size() > 2 * kMaxTableSchemaBytes + 128 * value.size()) {
    return ResourceExhausted("the record would take too much memory for its size");
  }
  LS_ASSIGN(JsonValue event, ParseEventJson(json));
  if (writer->language == schema::Language::kProtobuf) UnwrapScalars(*record.type, event);
  return event;
}

Result<JsonValue> ChangeEventReader::ReadJson(std::string_view value) {
  // An embedded schema is most of the value, and seldom changes.
  if (!prefix_.empty() && value.starts_with(prefix_) && value.ends_with('}')) {
    Result<JsonValue> payload = ParseEventJson(value.substr(prefix_.size(), value.size() - prefix_.size() - 1));
    if (payload.ok()) return payload;
  }
  LS_ASSIGN(JsonValue json, ParseEventJson(value));
  const JsonValue& embedded = MemberOrNull(json, "schema");
  // Apicurio's JSON converter refers to a schema in a registry of its own, which counts as none.
  const bool wrapped = json.members.size() == 2 && json.Find("payload") != nullptr &&
                       (json.Find("schema") != nullptr || json.Find("schemaId") != nullptr);
  if (wrapped && embedded.Find("type") != nullptr) {
    UseSchema(R"({"schema":)" + DumpJson(embedded) + R"(,"payload":)", nullptr, DescribeEmbeddedType(embedded));
    return ExtractMember(json, "payload");
  }
  prefix_.clear();
  if (wrapped && embedded.kind == JsonValue::Kind::kNull) return ExtractMember(json, "payload");
  return json;
}

void ChangeEventReader::UseSchema(std::string prefix, const schema::Type* registered, TableColumn type) {
  prefix_ = std::move(prefix);
  registered_ = registered;
  value_type_ = std::move(type);
  described_envelope_.reset();
}

void ChangeEventReader::DescribeRow(bool envelope) {
  described_envelope_ = envelope;
  columns_taken_ = false;
  if (prefix_.empty()) {
    row_type_ = DescribeUntypedRow(row_);
  } else {
    const auto after = std::ranges::find(value_type_.children, "after", &TableColumn::field);
    row_type_ = envelope && after != value_type_.children.end() ? *after : value_type_;
  }
  std::vector<TableColumn>& fields = row_type_.children;
  if (!envelope) {
    std::erase_if(fields, [](const TableColumn& field) { return field.field == kDeletedField; });
    return;
  }
  // They go first, so that a wide table has them with statistics, and added columns follow those of the source.
  for (const auto& [name, type] :
       {std::pair(kSourceTimeField, ColumnType::kTimestampTz), std::pair(kOperationField, ColumnType::kString)}) {
    if (std::ranges::count(fields, name, &TableColumn::field) > 0) continue;
    fields.insert(fields.begin(), TableColumn{std::string(name), "", type, {}})->epoch_unit = EpochUnit::kMicros;
  }
}

std::vector<TableColumn> ChangeEventReader::TakeNewColumns() {
  const bool confirmed = ConfirmTextTypes(row_, row_type_);
  if (std::exchange(columns_taken_, true) && !confirmed) return {};
  if (taken_.size() > 4 * kMaxTableColumns) taken_.clear();
  const std::size_t known = taken_.size();
  for (const TableColumn& field : row_type_.children) taken_.insert(FieldSignature(field));
  if (taken_.size() == known) return {};
  return ColumnForConnectType(row_type_).children;
}

std::string ChangeEventReader::AppendTo(std::vector<ColumnValues>& columns) const {
  return AppendConnectRow(row_, row_type_, /*from_schema=*/!prefix_.empty(), columns);
}

std::unique_ptr<RowDecoder> MakeDebeziumDecoder(const TableSchema& schema) {
  return std::make_unique<DebeziumDecoder>(schema);
}

}  // namespace lakestream
