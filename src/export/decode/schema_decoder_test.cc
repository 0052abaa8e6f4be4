#include <gtest/gtest.h>

#include "export/decode/column_writer.h"
#include "export/decode/schema_columns.h"
#include "schema/avro_decoder.h"
#include "schema/avro_schema.h"
#include "schema/protobuf/protobuf_schema.h"

namespace lakestream {
namespace {

using namespace std::string_view_literals;

std::shared_ptr<const schema::Schema> AvroRecord(const std::string& fields) {
  return schema::ParseAvroSchema(R"({"type":"record","name":"R","fields":[)" + fields + "]}").value();
}

std::string Layout(const std::vector<TableColumn>& columns) {
  std::string text;
  for (const TableColumn& column : columns) {
    text += (text.empty() ? "" : ", ") + column.name + " " + DescribeType(column);
    if (!column.children.empty()) text += "<" + Layout(column.children) + ">";
  }
  return text;
}

std::string DecimalField(int precision, int scale) {
  return R"({"name":"d","type":{"type":"bytes","logicalType":"decimal","precision":)" + std::to_string(precision) +
         R"(,"scale":)" + std::to_string(scale) + "}}";
}

TEST(SchemaColumns, EvolveOnlyInWaysThatIcebergAllows) {
  TableSchema table;
  const auto grow = [&table](const std::string& fields) {
    return AddColumnsForType(*AvroRecord(fields)->root, &table);
  };
  EXPECT_TRUE(grow(R"({"name":"key","type":"int"},)" + DecimalField(4, 2)));
  EXPECT_FALSE(grow(R"({"name":"key","type":["null","long"]},)" + DecimalField(3, 2)));
  EXPECT_TRUE(grow(DecimalField(9, 2)));
  EXPECT_EQ(Layout(table.columns), "value_key int64, d decimal(9,2)");
  EXPECT_TRUE(grow(R"({"name":"D","type":"bytes"},{"name":"key","type":"double"},)" + DecimalField(9, 3)));
  EXPECT_EQ(Layout(table.columns),
            "value_key int64, d decimal(9,2), D_2 binary, value_key_double double, d_decimal decimal(9,3)");
}

TEST(SchemaColumns, RecursionAndHugeTreesBecomeText) {
  TableSchema table;
  std::string tree = R"("int")";
  for (int level = 0; level < 14; ++level) {
    const std::string inner = level == 0 ? tree : "\"T" + std::to_string(level - 1) + "\"";
    tree = R"({"type":"record","name":"T)" + std::to_string(level) + R"(","fields":[{"name":"a","type":)" + tree +
           R"(},{"name":"b","type":)" + inner + "}]}";
  }
  const auto schema = AvroRecord(R"({"name":"next","type":["null","R"]},{"name":"tree","type":)" + tree +
                                 R"(},{"name":"m","type":{"type":"map","values":["int","string"]}})");
  EXPECT_TRUE(AddColumnsForType(*schema->root, &table));
  EXPECT_FALSE(AddColumnsForType(*schema->root, &table));
  EXPECT_EQ(Layout(table.columns),
            "next string, tree string, m list<element struct<key string, value struct<int int64, string string>>>");
}

TEST(SchemaColumns, ProtobufFieldsThatRepeatANameOrANumberEachGetOneColumn) {
  for (const auto& [fields, layout] : {std::pair{"int64 a = 1; int64 a = 1;", "a int64, a_2 int64"},
                                       {"int64 a = 1; string a = 2;", "a int64, a_2 string"},
                                       {"int64 a = 1; int64 b = 1;", "a int64, b int64"}}) {
    const auto schema = schema::ParseProtobufSchema(std::string("syntax = 'proto3'; message M { ") + fields + " }");
    ASSERT_TRUE(schema.ok()) << fields;
    TableSchema table;
    table.evolves = table.native_types = true;
    EXPECT_TRUE(AddColumnsForType(*(*schema)->root->nested[0], &table)) << fields;
    EXPECT_FALSE(AddColumnsForType(*(*schema)->root->nested[0], &table)) << fields;
    EXPECT_EQ(Layout(table.columns), layout);
  }
}

TEST(ColumnWriter, FlagsOnlyValuesWithoutAColumn) {
  TableSchema table;
  AddColumnsForType(*AvroRecord(R"({"name":"a","type":"int"},{"name":"next","type":["null","R"]})")->root, &table);
  std::vector<ColumnValues> values(table.columns.begin(), table.columns.end());
  const auto later = AvroRecord(
      R"({"name":"b","type":["null","int"]},{"name":"a","type":"long"},{"name":"next","type":["null","R"]})");
  ColumnWriter writer(*later->root, table, values);
  const auto append = [&](std::string_view bytes) {
    writer.StartRow(bytes.size());
    EXPECT_TRUE(schema::DecodeAvro(*later->root, &bytes, writer).ok());
    return writer.FinishRow();
  };
  EXPECT_EQ(append("\x00\x02\x02\x02\x06\x04\x00"sv), "");
  EXPECT_EQ(append("\x02\x02\x03\x00"sv), "field \"b\" has no column of its type");
  EXPECT_EQ(values[0].words, (std::vector<std::int64_t>{1, -2}));
  EXPECT_EQ(values[1].bytes, R"({"b":3,"a":2,"next":null})");
  EXPECT_EQ(values[1].valid, (std::vector<std::uint8_t>{1, 0}));
}

}  // namespace
}  // namespace lakestream
