#include "export/decode/schema_decoder.h"

#include <map>
#include <set>
#include <utility>

#include "export/decode/column_shapes.h"
#include "export/decode/column_writer.h"
#include "export/decode/json_decoder.h"
#include "export/decode/schema_columns.h"
#include "schema/framed_record.h"
#include "schema/store/writer_schemas.h"

namespace lakestream {
namespace {

/// Collects the columns that belong to other versions of the fields of `type`.
void HideOtherVersions(const schema::Type& type, const std::vector<TableColumn>& columns, const TableSchema& table,
                       std::set<const TableColumn*>* hidden) {
  for (const schema::Field& field : type.fields) {
    const std::size_t best = FindColumnFor(field.name, *field.type, columns, table);
    if (best == columns.size()) continue;
    for (const TableColumn& column : columns) {
      if (column.field == field.name && &column != &columns[best]) hidden->insert(&column);
    }
    const schema::Type* inner = &field.type->WithoutNull();
    const TableColumn* column = &columns[best];
    while (IsNested(column->type)) {
      const std::size_t part = FindPartFor(ShapeOf(*inner, table), *column);
      if (column->type == ColumnType::kList) {
        if (part != 0 && inner->element != nullptr) inner = &inner->element->WithoutNull();
        column = column->children.data();
        continue;
      }
      if (!column->is_union || part == column->children.size()) break;
      for (const TableColumn& branch : column->children) hidden->insert(&branch);
      column = &column->children[part];
      hidden->erase(column);
    }
    if (column->type == ColumnType::kStruct) HideOtherVersions(*inner, column->children, table, hidden);
  }
}

class SchemaDecoder final : public RowDecoder {
 public:
  SchemaDecoder(const TableSchema& table, bool of_key) : RowDecoder(table), table_(table), of_key_(of_key) {}

  std::string AppendRow(std::string_view value) override {
    if (of_key_ && !IsKnownKey(value)) {
      AppendNullRow();
      return std::string();
    }
    const std::size_t row = columns().empty() ? 0 : columns()[0].size();
    Result<std::string> problem = Decode(value);
    if (problem.ok()) return *std::move(problem);
    for (ColumnValues& values : columns()) values.Truncate(row);
    AppendNullRow();
    return std::string(problem.status().message());
  }

 private:
  struct Binding {
    std::shared_ptr<const schema::Schema> owner;
    std::unique_ptr<ColumnWriter> writer;
    std::unique_ptr<JsonRowReader> json;
  };

  /// A number often looks as if it started with an ID.
  bool IsKnownKey(std::string_view key) {
    const std::string_view prefix = schema::FramePrefixOf(key);
    if (prefix.empty() || prefix == unknown_prefix_) return false;
    if (prefix == writer_prefix_ || table_.key_writers->Find(key).ok()) return true;
    unknown_prefix_ = prefix;
    return false;
  }

  /// Appends a row and returns its parse_error, or fails and leaves part of a row.
  Result<std::string> Decode(std::string_view value) {
    if (writer_ == nullptr || schema::FramePrefixOf(value) != writer_prefix_) {
      if (table_.writers == nullptr) return Unimplemented("no schema registry is available");
      Result<std::shared_ptr<const schema::Schema>> found =
          (of_key_ ? table_.key_writers : table_.writers)->Find(value);
      if (!found.ok()) return found.status();
      writer_ = *std::move(found);
      writer_prefix_ = schema::FramePrefixOf(value);
    }
    const Result<schema::FramedRecord> record = schema::OpenFrame(*writer_, value);
    if (!record.ok()) return record.status();
    Binding& binding = bindings_[record->type];
    if (binding.owner == nullptr) {
      binding.owner = writer_;
      if (table_.evolves) samples().emplace_back(value);
    }
    if (writer_->language == schema::Language::kJson) return DecodeJson(binding, *record, value);
    if (binding.writer == nullptr)
      binding.writer = std::make_unique<ColumnWriter>(*record->type, table_, columns(), of_key_);
    binding.writer->StartRow(value.size());
    const Status decoded = bodies_.Decode(writer_->language, *record, *binding.writer);
    if (!decoded.ok()) return decoded;
    if (binding.writer->overflowed()) return ResourceExhausted("the record would take too much memory for its size");
    return binding.writer->FinishRow();
  }

  Result<std::string> DecodeJson(Binding& binding, const schema::FramedRecord& record, std::string_view value) {
    const bool whole = of_key_ || !HasMembers(*record.type);
    const std::string_view field = of_key_ ? kKeyField : kWholeValueField;
    if (columns().empty()) return InvalidArgument("the table has no columns for the value");
    if (binding.json == nullptr) {
      schema::Type wrapper;
      wrapper.fields.push_back(schema::Field{std::string(field), record.type});
      std::set<const TableColumn*> hidden;
      HideOtherVersions(whole ? wrapper : *record.type, table_.columns, table_, &hidden);
      binding.json = std::make_unique<JsonRowReader>(table_, std::move(hidden));
    }
    if (!whole) return binding.json->AppendRow(schema::SchemaIdOf(value) ? value : record.body, columns());
    // Checked on its own first, or its text could end the object early.
    const Result<JsonValue> valid = ParseJson(record.body, "value");
    if (!valid.ok()) return valid.status();
    return binding.json->AppendRow(("{" + DumpJson(JsonValue::String(field)) + ":").append(record.body) + "}",
                                   columns());
  }

  const TableSchema& table_;
  const bool of_key_;
  std::shared_ptr<const schema::Schema> writer_;  // of the last record
  std::string writer_prefix_;
  std::string unknown_prefix_;
  std::map<const schema::Type*, Binding> bindings_;
  schema::BodyDecoder bodies_;
};

}  // namespace

std::unique_ptr<RowDecoder> MakeSchemaDecoder(const TableSchema& schema, bool of_key) {
  return std::make_unique<SchemaDecoder>(schema, of_key);
}

}  // namespace lakestream
