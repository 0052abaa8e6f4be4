#include "schema/value_encoder.h"

#include <gtest/gtest.h>

#include "schema/avro_schema.h"

namespace lakestream::schema {
namespace {

TEST(EncodeFramedValue, AnErrorNamesOnlyTheInnermostField) {
  constexpr std::string_view kOrder = R"({"type": "record", "name": "Order", "fields": [{"name": "buyer", "type":
      {"type": "record", "name": "Buyer", "fields": [{"name": "name", "type": "string"}]}}]})";
  const std::shared_ptr<const Schema> order = *ParseAvroSchema(kOrder, {});
  const auto encode = [&order](std::string_view json) { return EncodeFramedValue(*order, 1, json).status(); };
  EXPECT_TRUE(encode(R"({"buyer": {"name": "Ada"}})").ok());
  EXPECT_EQ(encode(R"({"buyer": {"name": 7}})").message(), "field name: expected a string");
  EXPECT_EQ(encode(R"({"buyer": 7})").message(), "field buyer: expected an object");
  EXPECT_EQ(encode("7").message(), "expected an object");
}

}  // namespace
}  // namespace lakestream::schema
