#include "export/decode/debezium_decoder.h"

#include <gtest/gtest.h>

#include <bit>
#include <cstring>

#include "export/decode/cell_conversion.h"
#include "export/decode/key_shapes.h"
#include "export/decode/schema_columns.h"

namespace lakestream {
namespace {

/// The type and the cell of a flattened row's only column, or its parse_error.
std::string DecodeOneField(const std::string& type, const std::string& value) {
  const std::string row = R"({"c":)" + value + "}";
  const std::string event =
      type.empty() ? row
                   : R"({"schema":{"type":"struct","fields":[{"field":"c",)" + type + R"(}]},"payload":)" + row + "}";
  TableSchema table;
  table.format = ValueFormat::kDebezium;
  table.evolves = table.native_types = true;
  if (!ColumnGrowth().Add(event, &table)) return "no column";
  TableColumn& column = table.columns[0];
  if (column.type == ColumnType::kTime) column.type = ColumnType::kString;  // as in a table
  const std::unique_ptr<RowDecoder> decoder = MakeRowDecoder(table);
  std::string error = decoder->AppendRow(event);
  const ColumnValues& values = decoder->columns()[0];
  EXPECT_EQ(values.valid, std::vector<std::uint8_t>{error.empty()});
  if (!error.empty()) return error;
  const std::int64_t word = values.words.empty() ? 0 : values.words[0];
  Cell cell{column.type, word, column.scale, std::bit_cast<double>(word), values.bytes};
  if (values.words.size() == 2) std::memcpy(&cell.number, values.words.data(), sizeof(cell.number));
  return DescribeType(column) + " " + CellText(cell);
}

std::string DebeziumTime(const std::string& kind, const std::string& name) {
  return R"("type":")" + kind + R"(","name":"io.debezium.time.)" + name + '"';
}

std::string DecimalWithScale(const std::string& scale) {
  return R"("type":"bytes","name":"org.apache.kafka.connect.data.Decimal",)"
         R"("parameters":{"connect.decimal.precision":"4","scale":")" +
         scale + R"("})";
}

TEST(DebeziumDecoder, DecimalsAreExactOrAnError) {
  EXPECT_EQ(DecodeOneField(DecimalWithScale("2"), R"("B88=")"), "decimal(4,2) 19.99");
  EXPECT_EQ(DecodeOneField(DecimalWithScale("2"), "-19.99"), "decimal(4,2) -19.99");
  EXPECT_EQ(DecodeOneField(DecimalWithScale("-2"), R"("B88=")"), "decimal(6,0) 199900");
  EXPECT_EQ(DecodeOneField(DecimalWithScale("6"), R"("B88=")"), "decimal(6,6) 0.001999");
  for (const char* value : {R"("f/8=")", R"("")", R"("?")", "1.999", "true", "{}", "[]"}) {
    EXPECT_EQ(DecodeOneField(DecimalWithScale("2"), value), "field \"c\" is not a valid decimal(4,2)") << value;
  }
}

TEST(DebeziumDecoder, WideDecimalsKeepLargeAmounts) {
  for (const std::string precision : {"", R"("connect.decimal.precision":"65",)"}) {
    const std::string type = R"("type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{)" +
                             precision + R"("scale":"30"})";
    EXPECT_EQ(DecodeOneField(type, R"("ALwUP6sx5zmZOxPMlSAAAAA=")"), "decimal(38,18) 250000000.5");
    EXPECT_EQ(DecodeOneField(type, "-250000000.5" + std::string(29, '0')), "decimal(38,18) -250000000.5");
    for (const char* value : {R"("AQ==")", "1E-19", "1E+20"}) {
      EXPECT_EQ(DecodeOneField(type, value), "field \"c\" is not a valid decimal(38,18)") << value;
    }
  }
}

TEST(DebeziumDecoder, ADecimalHasOneText) {
  struct Decimal {
    std::string number;
    std::string unscaled;
    int scale;
    std::string text;
  };
  const Decimal decimals[] = {{"1.20", "\x78", 2, "1.2"},
                              {"-1E-7", "\xff", 7, "-0.0000001"},
                              {"1.2E+4", "\x0c", -3, "12000"},
                              {"0E-30", std::string(1, '\0'), 30, "0"},
                              {"3402823669.209384634633746074317682114560", "\x0a" + std::string(16, '\0'), 30,
                               "3402823669.20938463463374607431768211456"}};
  const TableColumn column;
  for (const Decimal& decimal : decimals) {
    ColumnValues values(column);
    EXPECT_TRUE(AppendDecimalText(decimal.number, values));
    EXPECT_TRUE(AppendDecimalBytes(decimal.unscaled, decimal.scale, values));
    EXPECT_EQ(values.bytes, decimal.text + decimal.text);
  }
  ColumnValues values(column);
  EXPECT_FALSE(AppendDecimalText("1e999999", values));
  EXPECT_FALSE(AppendDecimalBytes("\x01", INT64_MIN, values));
  EXPECT_FALSE(AppendDecimalBytes(std::string(501, 'x'), 0, values));
}

TEST(DebeziumDecoder, KeysChangeTheirShapeWithTheirColumns) {
  EXPECT_EQ(ShapeOfKey(R"({"id":1})"), "3452976800:i");
  std::vector<std::string> shapes;
  const std::pair<std::string_view, bool> keys[] = {{R"({"a":1,"b":null})", true},
                                                    {R"({"a":-5000000000,"b":"x"})", false},
                                                    {R"({"a":null,"b":"y"})", false},
                                                    {R"({"a":1,"b":2})", true},
                                                    {R"({"a":1.0,"b":"x"})", true},
                                                    {R"({"b":"x","a":1})", true},
                                                    {R"({"a":1})", true},
                                                    {R"({"A":1})", true},
                                                    {"Struct{a=1}", true},
                                                    {"Struct{a=2}", false},
                                                    {"Struct{b=1}", true},
                                                    {"7", true},
                                                    {"{text}", false}};
  for (const auto& [key, is_new] : keys) EXPECT_EQ(AddKeyShape(ShapeOfKey(key), shapes), is_new) << key;
}

TEST(DebeziumDecoder, TimesAtTheEdges) {
  EXPECT_EQ(DecodeOneField(DebeziumTime("int32", "Date"), "-56270"), "date 1815-12-10");
  EXPECT_EQ(DecodeOneField(DebeziumTime("int64", "NanoTimestamp"), "-1"), "timestamp 1969-12-31T23:59:59.999999");
  EXPECT_EQ(DecodeOneField(DebeziumTime("int64", "MicroTime"), "86400000000"), "string 24:00:00");
  EXPECT_EQ(DecodeOneField(DebeziumTime("int64", "MicroTime"), "-3020399000000"), "string -838:59:59");
  EXPECT_EQ(DecodeOneField(DebeziumTime("int64", "NanoTimestamp"), "9223372036825200000"),
            "field \"c\" is not a valid timestamp");
  EXPECT_EQ(DecodeOneField(DebeziumTime("struct", "StructuredDate"), R"({"year":2026,"month":257,"day":1})"),
            "field \"c\" is not a valid date");
}

TEST(DebeziumDecoder, NothingIsGuessedWithoutASchema) {
  EXPECT_EQ(DecodeOneField("", "1774951200000"), "int64 1774951200000");
  EXPECT_EQ(DecodeOneField("", R"("2026-03-31T10:00:00+02:00")"), "string 2026-03-31T10:00:00+02:00");
  EXPECT_EQ(DecodeOneField("", "[]"), "string []");
  EXPECT_EQ(DecodeOneField("", "null"), "no column");
  EXPECT_EQ(DecodeOneField("", "12345678901234567890.12"), "field \"c\" is not a valid double");
}

TEST(DebeziumDecoder, EachFormOfAnEventSaysWhatItChanges) {
  const std::pair<std::string_view, RowChange> events[] = {
      {R"({"after":{"id":1},"source":{},"op":"r"})", RowChange::kInsert},
      {R"({"after":{"id":1},"source":{},"op":"u"})", RowChange::kUpdate},
      {R"({"before":{"id":1},"after":null,"source":{},"op":"d"})", RowChange::kDelete},
      {R"({"source":{"connector":"postgresql"},"op":"t"})", RowChange::kTruncate},
      {"null", RowChange::kDelete},
      {R"({"schema":{"type":"struct"},"payload":null})", RowChange::kDelete},
      {R"({"schema":null,"payload":null})", RowChange::kDelete},
      {R"({"id":1,"__deleted":"true"})", RowChange::kDelete},
      {R"({"id":1,"__op":"d"})", RowChange::kDelete},
      {R"({"id":1,"__deleted":"false"})", RowChange::kInsert},
      {R"({"before":{"id":1},"after":null,"op":"d"})", RowChange::kDelete},
      {R"({"after":null,"op":"d","ts_ms":1})", RowChange::kDelete},
      {R"({"after":{"id":1},"op":"u","region":"eu"})", RowChange::kUpdate},
      {R"({"before":null,"after":null,"op":"t"})", RowChange::kTruncate},
      // Rows whose columns only have the names of an envelope or a wrapper.
      {R"({"after":null,"source":"web","op":"d"})", RowChange::kInsert},
      {R"({"id":1,"before":null,"after":null,"op":"d"})", RowChange::kInsert},
      {R"({"id":1,"before_tax":1,"after_tax":2,"op":"d"})", RowChange::kInsert},
      {R"({"transaction_id":1,"before_tax":1,"after":null,"op":"d"})", RowChange::kInsert},
      {R"({"_id":1,"before":{"n":1},"after":null,"op":"d"})", RowChange::kInsert},
      {R"({"schema":"public","payload":null})", RowChange::kInsert},
      {R"({"after":{"__deleted":"true","__op":"d"},"source":{},"op":"c"})", RowChange::kInsert}};
  ChangeEventReader reader;
  for (const auto& [event, change] : events) {
    ASSERT_TRUE(reader.Read(event, nullptr).ok()) << event;
    EXPECT_EQ(reader.change(), change) << event;
  }
  for (const char* other :
       {"", "7", "{", R"({"after":"text","source":{},"op":"c"})", R"({"after":"{}","updateDescription":null,"op":"c"})",
        R"({"before":{"id":1},"after":null})", R"({"old":{"id":1},"source":{"connector":"mysql"},"kind":"d"})",
        R"({"specversion":"1.0","iodebeziumop":"d","data":"AA=="})", R"({"before.id":1,"after.id":null,"op":"d"})",
        R"({"payload":{"before":{"id":1},"op":"d"}})"}) {
    EXPECT_FALSE(reader.Read(other, nullptr).ok()) << other;
    EXPECT_EQ(reader.change(), RowChange::kInsert) << other;
  }
}

}  // namespace
}  // namespace lakestream
