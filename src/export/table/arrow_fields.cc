#include "export/table/arrow_fields.h"

#include <arrow/array/data.h>
#include <arrow/type.h>
#include <arrow/util/key_value_metadata.h>

#include <string>

#include "base/parse_number.h"

namespace lakestream {
namespace {

constexpr const char* kFieldIdKey = "PARQUET:field_id";

}  // namespace

const arrow::FieldVector& PartsOf(const arrow::DataType& type) {
  return type.id() == arrow::Type::MAP ? type.field(0)->type()->fields() : type.fields();
}

std::shared_ptr<arrow::DataType> WithParts(const std::shared_ptr<arrow::DataType>& type,
                                           const arrow::FieldVector& parts) {
  switch (type->id()) {
    case arrow::Type::STRUCT: return arrow::struct_(parts);
    case arrow::Type::LIST: return arrow::list(parts[0]);
    case arrow::Type::LARGE_LIST: return arrow::large_list(parts[0]);
    case arrow::Type::MAP: return std::make_shared<arrow::MapType>(parts[0], parts[1]);
    default: return type;
  }
}

bool ChangeParts(FieldPtr& field, DataPtr& data, const std::function<bool(std::size_t, FieldPtr&, DataPtr&)>& change) {
  arrow::FieldVector parts = PartsOf(*field->type());
  const bool map = field->type()->id() == arrow::Type::MAP;
  data = data->Copy();
  if (map) data->child_data[0] = data->child_data[0]->Copy();
  arrow::ArrayData& parent = map ? *data->child_data[0] : *data;
  for (std::size_t i = 0; i < parts.size(); ++i) {
    if (!change(i, parts[i], parent.child_data[i])) return false;
  }
  field = field->WithType(WithParts(field->type(), parts));
  data->type = field->type();
  if (map) parent.type = data->type->field(0)->type();
  return true;
}

int FieldIdOf(const arrow::Field& field) {
  const int index = field.metadata() == nullptr ? -1 : field.metadata()->FindKey(kFieldIdKey);
  if (index < 0) return 0;
  return LeadingNumber<int>(field.metadata()->value(index));
}

std::shared_ptr<arrow::Field> WithFieldId(const std::shared_ptr<arrow::Field>& field, int id) {
  return field->WithMetadata(arrow::key_value_metadata({kFieldIdKey}, {std::to_string(id)}));
}

arrow::FieldVector WithFieldIds(arrow::FieldVector fields, const std::vector<TableField>& ids) {
  for (std::size_t i = 0; i < fields.size(); ++i) {
    const std::shared_ptr<arrow::DataType> type = fields[i]->type();
    const arrow::FieldVector parts = WithFieldIds(PartsOf(*type), ids[i].children);
    fields[i] = WithFieldId(fields[i]->WithType(WithParts(type, parts)), ids[i].id);
  }
  return fields;
}

}  // namespace lakestream
