#include "schema/compatibility/compatibility.h"

#include <gtest/gtest.h>

#include "schema/store/registry_reader.h"

// tests/gateway/registry_rules_test.py compares Avro with its Java library, and JSON Schema with a validator.

namespace lakestream::schema {
namespace {

/// A change, and whether the new schema reads old records (B) and the old one reads new records (F).
struct Change {
  std::string before;
  std::string after;
  std::string_view verdicts;
};

void ExpectVerdicts(Language language, const std::string& prefix, const std::vector<Change>& changes) {
  for (const Change& change : changes) {
    const auto before = ParseSchema(language, prefix + change.before, {}).value();
    const auto after = ParseSchema(language, prefix + change.after, {}).value();
    const std::string backward = FindIncompatibility(*after, *before);
    const std::string forward = FindIncompatibility(*before, *after);
    EXPECT_EQ(std::string(backward.empty() ? "B" : "") + (forward.empty() ? "F" : ""), change.verdicts)
        << change.before << "\n"
        << change.after << "\n"
        << backward << "\n"
        << forward;
    EXPECT_EQ(FindIncompatibility(*after, *ParseSchema(language, prefix + change.after, {}).value()), "");
  }
}

TEST(Compatibility, Avro) {
  const auto record = [](const std::string& fields) {
    return R"({"type":"record","name":"R","fields":[)" + fields + "]}";
  };
  ExpectVerdicts(
      Language::kAvro, "",
      {
          {R"("int")", R"("double")", "B"},
          {R"("string")", R"("bytes")", "BF"},
          {R"("int")", R"(["null","int"])", "B"},
          {record(""), record(R"({"name":"a","type":"int"})"), "F"},
          {record(""), record(R"({"name":"a","type":["null","R"],"default":null})"), "BF"},
          {record(R"({"name":"a","type":"int"})"), record(R"({"name":"b","type":"int","aliases":["a"]})"), "B"},
          {R"({"type":"enum","name":"E","symbols":["A"]})", R"({"type":"enum","name":"E","symbols":["A","B"]})", "B"},
      });
}

TEST(Compatibility, Protobuf) {
  ExpectVerdicts(
      Language::kProtobuf, "syntax = \"proto2\"; ",
      {
          {"message M { optional int32 a = 1; }", "message M { optional uint64 b = 1; optional M c = 2; }", "BF"},
          {"message M { optional int32 a = 1; }", "message M { optional sint32 a = 1; }", ""},
          {"message M { optional int32 a = 1; }", "message M { repeated int32 a = 1; }", ""},
          {"message M { optional string a = 1; }", "message M { repeated bytes a = 1; }", "BF"},
          {"message M {}", "message M { required int32 a = 1; }", ""},
          {"message M {}", "message M { map<string, M> a = 1; }", "BF"},
          {"message M {}", "message M {} message N {}", "B"},
          {"package a; message M { optional M m = 1; }", "package b; message M { optional M m = 1; }", ""},
          {"package a; message M { optional int32 n = 1; }", "message M { optional string n = 1; }", ""},
          {"message M { optional M a = 1; } message N {}", "message M { optional N a = 1; } message N {}", ""},
          {"message M { oneof o { int32 a = 1; } }", "message M { oneof o { int32 a = 1; int32 b = 2; } }", "B"},
          {"message M { optional int32 a = 1; }", "message M { oneof o { int32 a = 1; int32 b = 2; } }", "BF"},
          {"message M { optional int32 a = 1; optional int32 b = 2; }",
           "message M { oneof o { int32 a = 1; int32 b = 2; } }", "F"},
      });
}

// "Schema Resolution" in Avro's specification, and "Updating a Message Type" in Protobuf's language guide.
TEST(Compatibility, EveryPairOfScalarTypes) {
  using Readers = std::vector<std::pair<std::string, std::string>>;  // each type, with those that it reads
  const auto expect = [](Language language, const std::string& before, const std::string& after, const Readers& table) {
    for (const auto& [reader, expected] : table) {
      const auto schema = ParseSchema(language, before + reader + after, {}).value();
      std::string readable;
      for (const auto& writer : table) {
        if (!FindIncompatibility(*schema, *ParseSchema(language, before + writer.first + after, {}).value()).empty())
          continue;
        readable += (readable.empty() ? "" : " ") + writer.first;
      }
      EXPECT_EQ(readable, expected) << reader;
    }
  };
  expect(Language::kAvro, "\"", "\"",
         {{"null", "null"},
          {"boolean", "boolean"},
          {"int", "int"},
          {"long", "int long"},
          {"float", "int long float"},
          {"double", "int long float double"},
          {"string", "string bytes"},
          {"bytes", "string bytes"}});
  const std::string varints = "int32 uint32 int64 uint64 bool";
  expect(Language::kProtobuf, "syntax = \"proto3\"; message M { ", " a = 1; }",
         {{"int32", varints},
          {"uint32", varints},
          {"int64", varints},
          {"uint64", varints},
          {"bool", varints},
          {"sint32", "sint32 sint64"},
          {"sint64", "sint32 sint64"},
          {"fixed32", "fixed32 sfixed32"},
          {"sfixed32", "fixed32 sfixed32"},
          {"fixed64", "fixed64 sfixed64"},
          {"sfixed64", "fixed64 sfixed64"},
          {"float", "float"},
          {"double", "double"},
          {"string", "string bytes"},
          {"bytes", "string bytes"}});
}

TEST(Compatibility, AvroNamesAndContainers) {
  ExpectVerdicts(
      Language::kAvro, R"({"type":)",
      {
          {R"("array","items":"int"})", R"("array","items":"long"})", "B"},
          {R"("map","values":"long"})", R"("map","values":"int"})", "F"},
          {R"("array","items":"int"})", R"("map","values":"int"})", ""},
          {R"("fixed","name":"F","size":4})", R"("fixed","name":"F","size":8})", ""},
          {R"("fixed","name":"F","size":4})", R"("fixed","name":"G","size":4})", ""},
          {R"("fixed","name":"F","size":4})", R"("fixed","name":"G","aliases":["F"],"size":4})", "B"},
          {R"("record","name":"a.R","fields":[]})", R"("record","name":"b.R","fields":[]})", "BF"},
          {R"("enum","name":"E","symbols":["A","B"]})", R"("enum","name":"E","symbols":["A"],"default":"A"})", "BF"},
      });
}

TEST(Compatibility, JsonSchema) {
  const std::string closed = R"({"type":"object","additionalProperties":false,"properties":{)";
  const auto event = [](const std::string& kind) {
    return R"({"type":"object","required":["kind"],"properties":{"kind":{"const":")" + kind + "\"}}}";
  };
  ExpectVerdicts(Language::kJson, "",
                 {
                     {R"({"type":"integer"})", R"({"type":["number","null"],"title":"t"})", "B"},
                     {R"({"type":"object"})", R"({"type":"object","properties":{"a":{"type":"string"}}})", "F"},
                     {closed + "}}", closed + R"("a":{"type":"string"}}})", "B"},
                     {closed + R"("a":{"$ref":"#"}}})", closed + R"("a":{"$ref":"#"},"b":true}})", "B"},
                     {R"({"required":["a","b"]})", R"({"required":["a"]})", "B"},
                     {R"({"enum":["a",1]})", R"({"enum":[1,"a",null]})", "B"},
                     {R"({"exclusiveMinimum":1,"maxLength":3})", R"({"minimum":1,"maxLength":4})", "B"},
                     {R"({"minimum":1,"exclusiveMinimum":true})", R"({"exclusiveMinimum":1.0})", "BF"},
                     {R"({"not":{"type":"number"}})", R"({"not":{"type":"integer"}})", "B"},
                     {R"({"dependencies":{"a":["b"],"c":false}})", R"({"dependencies":{"a":["b"]}})", "B"},
                     {closed + R"("a":{"type":"integer"},"b":{}}})",
                      closed + R"("b":{}},"patternProperties":{"^a":{"type":"number"}}})", "B"},
                     {R"({"pattern":"a"})", R"({"pattern":"b"})", ""},
                     {R"({"type":"string"})", R"({"oneOf":[{"type":"null"},{"type":"string"}]})", "B"},
                     {R"({"type":"integer"})", R"({"oneOf":[{"type":"integer"},{"type":"number"}]})", ""},
                     {"{\"oneOf\":[" + event("a") + "]}", "{\"oneOf\":[" + event("a") + "," + event("b") + "]}", "B"},
                     {R"({"items":{"$ref":"#/$defs/a"},"$defs":{"a":{"type":"integer"}}})",
                      R"({"items":{"$ref":"#/$defs/a"},"$defs":{"a":{"type":"string"}}})", ""},
                 });
}

TEST(Compatibility, JsonKeywordsThatALaterDraftEnforces) {
  const auto in = [](const std::string& draft, const std::string& rest) {
    return R"({"$schema":"https://json-schema.org/)" + draft + R"(/schema",)" + rest + "}";
  };
  for (const std::string rest : {R"("$ref":"#/$defs/s","maxLength":3,"$defs":{"s":{"type":"string"}})",
                                 R"("prefixItems":[{"type":"string"}])", R"("dependentRequired":{"a":["b"]})"}) {
    ExpectVerdicts(Language::kJson, "", {{in("draft-07", rest), in("draft/2020-12", rest), "F"}});
  }
}

TEST(Compatibility, JsonKeywordsThatADraftIgnoresProveNothing) {
  const std::string four = R"({"$schema":"http://json-schema.org/draft-04/schema#",)";
  const std::string seven = R"({"$schema":"http://json-schema.org/draft-07/schema#",)";
  const std::string latest = R"({"$schema":"https://json-schema.org/draft/2020-12/schema",)";
  const std::string cases = R"("oneOf":[{"type":"string","const":"a"},{"type":"string","const":"b"}]})";
  const std::string tuple = R"("prefixItems":[{"type":"null"}],"items":{"type":"string"}})";
  const std::string negated = R"("not":{"const":1}})";
  ExpectVerdicts(Language::kJson, "",
                 {{four + R"("const":"a"})", four + R"("enum":["a"]})", "F"},
                  {seven + R"("const":"a"})", seven + R"("enum":["a"]})", "BF"},
                  {four + R"("const":"a"})", four + R"("type":"string"})", ""},
                  {four + R"("enum":["a"]})", four + cases, ""},
                  {seven + negated, four + negated, ""},
                  {latest + tuple, seven + tuple, ""},
                  {seven + R"("prefixItems":[{"type":"null"}]})", seven + R"("items":[{"type":"null"}]})", "F"}});
}

TEST(Compatibility, JsonPropertiesBesidePatterns) {
  const auto closed = [](const std::string& pattern, const std::string& properties) {
    return R"({"additionalProperties":false,"patternProperties":{")" + pattern +
           R"(":{"type":"string"}},"properties":{)" + properties + "}}";
  };
  const auto adding = [&](const std::string& pattern, const std::string& property, std::string_view verdicts) {
    return Change{closed(pattern, ""), closed(pattern, property), verdicts};
  };
  ExpectVerdicts(Language::kJson, "",
                 {adding("^s_", R"("s_a":{"type":"string"})", "BF"), adding("_$", R"("a":{"type":"string"})", "B"),
                  adding("^s_", R"("n":{"type":"integer"})", "B"), adding("^s_", R"("s_a":{"maxLength":1})", "F"),
                  adding("^s?a", R"("a":{"type":"integer"})", ""), adding("^s|a", R"("a":{"type":"integer"})", "")});
}

TEST(Compatibility, JsonUnevaluatedValuesAndContains) {
  const std::string draft = R"({"$schema":"https://json-schema.org/draft/2020-12/schema",)";
  const std::string closed = R"("unevaluatedProperties":false,"properties":{"a":true)";
  const std::string strings = R"("unevaluatedItems":{"type":"string"},"prefixItems":[{"type":"null"})";
  const std::string mixin = R"("allOf":[{"properties":{"b":true}}],)";
  const std::string contains = R"("contains":{"type":"null"})";
  ExpectVerdicts(Language::kJson, draft,
                 {{closed + "}}", closed + R"(,"b":{"type":"null"}}})", "B"},
                  {mixin + closed + "}}", closed + R"(,"b":{"type":"null"}}})", ""},
                  {strings + "]}", strings + R"(,{"type":"string"}]})", "BF"},
                  {strings + "]}", strings + R"(,{"type":"null"}]})", ""},
                  {contains + "," + strings + "]}", strings + "]}", ""},
                  {contains + R"(,"minContains":1})", contains + "}", "BF"},
                  {contains + R"(,"minContains":0})", contains + "}", "F"},
                  {contains + R"(,"minContains":2,"maxContains":3})", contains + R"(,"maxContains":4})", "B"}});
  // Draft 7 has no such keyword, so the old records may hold any value under "b".
  ExpectVerdicts(Language::kJson, "{", {{closed + "}}", closed + R"(,"b":{"type":"null"}}})", ""}});
}

// Confluent's registry gives the opposite verdicts.
TEST(Compatibility, JsonVerdictsFollowTheDocuments) {
  ExpectVerdicts(Language::kJson, "{",
                 {{R"("required":["foo"]})", R"("required":["bar"]})", ""},
                  {R"("additionalItems":true})", R"("additionalItems":false})", "BF"},
                  {R"("additionalItems":{"type":"string"}})", R"("additionalItems":{"type":"null"}})", "BF"}});
}

TEST(Compatibility, NothingIsProvedFromAMalformedJsonSchema) {
  EXPECT_EQ(FindIncompatibility(*ParseSchema(Language::kJson, R"({"type":"string"})", {}).value(),
                                *ParseSchema(Language::kJson, R"({"type":"any"})", {}).value()),
            "the writer has an invalid value of the keyword type");
}

TEST(Compatibility, JsonTypesThatAllReferToEachOther) {
  const auto web = [](std::string extra) {
    std::string text = R"({"$ref":"#/$defs/0","$defs":{)";
    for (int i = 0; i < 30; ++i) {
      text += (i == 0 ? "\"" : ",\"") + std::to_string(i) + R"(":{"additionalProperties":false,"properties":{)";
      for (int j = 0; j < 30; ++j)
        text += '"' + std::to_string(j) + R"(":{"$ref":"#/$defs/)" + std::to_string(j) + "\"},";
      text += std::exchange(extra, "") + R"("id":true}})";
    }
    return text + "}}";
  };
  ExpectVerdicts(Language::kJson, "", {{web(""), web(R"("note":{"type":"string"},)"), "B"}});
}

TEST(Compatibility, WorkIsBounded) {
  std::string cases = R"({"allOf":[{})";
  for (int i = 0; i < 60; ++i) cases += R"(,{"anyOf":[{"minLength":1},{"minLength":2}]})";
  EXPECT_EQ(FindIncompatibility(*ParseSchema(Language::kJson, R"({"minLength":0})", {}).value(),
                                *ParseSchema(Language::kJson, cases + "]}", {}).value()),
            "the schemas are too complex to compare");
}

}  // namespace
}  // namespace lakestream::schema
