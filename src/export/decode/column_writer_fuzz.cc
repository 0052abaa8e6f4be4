#include <string>
#include <vector>

#include "export/decode/column_writer.h"
#include "export/decode/schema_columns.h"
#include "fuzz/fuzz_target.h"
#include "schema/framed_record.h"
#include "schema/store/registry_reader.h"

// A record that decodes adds exactly one row. Input: an Avro or Protobuf schema, a NUL, and the body of a record.

namespace lakestream {
namespace {

void CheckRowCount(const std::vector<ColumnValues>& columns, std::size_t cells) {
  for (const ColumnValues& values : columns) {
    const ColumnType type = values.column->type;
    LS_INVARIANT(values.size() == cells, "every column has a cell for each row");
    if (type == ColumnType::kStruct) {
      CheckRowCount(values.children, cells);
    } else if (type == ColumnType::kList || HoldsBytes(type)) {
      LS_INVARIANT(values.offsets.size() == cells + 1, "every cell has an end");
      CheckRowCount(values.children, static_cast<std::size_t>(values.offsets.back()));
    } else {
      LS_INVARIANT(values.words.size() == cells * (type == ColumnType::kDecimal || type == ColumnType::kUuid ? 2 : 1),
                   "every cell has a value");
    }
  }
}

}  // namespace

void FuzzOne(ByteSpan input) {
  const std::string_view text = AsText(input);
  const std::size_t cut = text.find('\0');
  const std::string value = std::string(schema::kFramePrefixBytes, '\0').append(text.substr(cut + 1));
  for (const schema::Language language : {schema::Language::kAvro, schema::Language::kProtobuf}) {
    const auto parsed = schema::ParseSchema(language, text.substr(0, cut), {});
    if (!parsed.ok()) continue;
    const Result<schema::FramedRecord> record = schema::OpenFrame(**parsed, value);
    if (!record.ok()) continue;
    TableSchema table;
    table.evolves = table.native_types = input.size() % 2 == 0;
    AddColumnsForType(*record->type, &table);
    LS_INVARIANT(CountLeafColumns(table.columns) <= kMaxTableColumns, "the columns are bounded");
    LS_INVARIANT(!AddColumnsForType(*record->type, &table), "a type needs its columns only once");
    std::vector<ColumnValues> columns(table.columns.begin(), table.columns.end());
    ColumnWriter writer(*record->type, table, columns);
    writer.StartRow(value.size());
    const bool decoded = schema::BodyDecoder().Decode(language, *record, writer).ok() && !writer.overflowed();
    if (FuzzAnswer(schema::LanguageName(language).data(), decoded)) {
      (void)writer.FinishRow();
    } else {
      for (ColumnValues& values : columns) values.Truncate(0);
    }
    CheckRowCount(columns, decoded ? 1 : 0);
  }
}

}  // namespace lakestream
