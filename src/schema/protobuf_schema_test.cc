#include "schema/protobuf/protobuf_schema.h"

#include <gtest/gtest.h>

// tests/gateway/registry_java_test.py compares the printed forms with Confluent's Java library.

namespace lakestream::schema {
namespace {

std::string Proto3File(std::string_view body) { return "syntax = \"proto3\"; " + std::string(body); }

std::string ProtoTypeText(const Type& type) {
  if (type.kind == Kind::kArray) return "[" + ProtoTypeText(*type.element) + "]";
  if (type.kind == Kind::kMap) return "map of " + ProtoTypeText(*type.element->fields.at(1).type);
  return type.name.empty() ? std::string(KindName(type.kind)) : type.name;
}

SchemaForms ProtoFormsOf(const std::string& text) {
  SchemaForms forms;
  const Status parsed = ParseProtobufSchema(text, {}, &forms).status();
  EXPECT_TRUE(parsed.ok()) << text << ": " << parsed.ToString();
  return forms;
}

TEST(ProtobufSchemas, TheTypeOfAField) {
  const std::vector<Dependency> imports = {{"other.proto", Proto3File("package o; message N {}")}};
  // The first field of the first message. "?" marks one whose absence is null.
  const std::pair<const char*, const char*> cases[] = {
      {"message M { string a = 1; }", "string"},
      {"message M { optional string a = 1; }", "string?"},
      {"message M { oneof o { bytes a = 1; } }", "bytes?"},
      {"message M { repeated double a = 1; }", "[double]"},
      {"message M { map<string, M> a = 1; }", "map of M"},
      {"message M { E a = 1; } enum E { ZERO = 0; }", "E"},
      {"package p; message M { N a = 1; } message N {}", "p.N?"},
      {"package p; message M { N a = 1; message N {} } message N {}", "p.M.N?"},
      {"package p; message M { .p.N a = 1; message N {} } message N {}", "p.N?"},
      {"package p.q; message M { q.N a = 1; } message N {}", "p.q.N?"},
      {R"(import "other.proto"; message M { o.N a = 1; })", "o.N?"},
      {R"(import "google/protobuf/empty.proto"; message M { google.protobuf.Empty a = 1; })", "google.protobuf.Empty?"},
  };
  for (const auto& [body, expected] : cases) {
    SchemaForms forms;
    // With forms, protoc's parser goes first; without them, the one for Java's grammar.
    for (SchemaForms* wanted : {&forms, static_cast<SchemaForms*>(nullptr)}) {
      const auto parsed = ParseProtobufSchema(Proto3File(body), imports, wanted);
      ASSERT_TRUE(parsed.ok()) << body;
      const Field& field = (*parsed)->root->nested.at(0)->fields.at(0);
      EXPECT_EQ(ProtoTypeText(*field.type) + (field.nullable && field.type->kind != Kind::kMap ? "?" : ""), expected)
          << body;
    }
  }
}

TEST(ProtobufSchemas, MalformedTextsAreRefused) {
  for (const char* text :
       {"", "message M {", "message { }", "message M { optional int32 a; }", "message M { optional int32 a = x; }",
        "message M { } }", "message M { } /* open", "option a = \"open;", "enum E { A; }", "not-base64!"}) {
    EXPECT_EQ(ParseProtobufSchema(text).status().code(), StatusCode::kInvalidArgument) << text;
  }
}

TEST(ProtobufSchemas, WhichTextsAreTheSameSchema) {
  struct Case {
    const char* body;
    bool as_written;
    bool normalized;
  };
  const Case cases[] = {
      {"package p;message M{int32 a=1;M b=2;}", true, true},
      {"package p; /* note */ message M { int32 a = 0x1; // note\n M b = 2; }", true, true},
      {"package p; message M { M b = 2; int32 a = 1; }", false, true},
      {"package p; message M { int32 a = 1; .p.M b = 2; }", true, true},
      {"package p; message M { int32 c = 1; M b = 2; }", false, false},
      {"package p; message M { int32 a = 1 [deprecated = true]; M b = 2; }", false, false},
  };
  const SchemaForms original = ProtoFormsOf(Proto3File("package p; message M { int32 a = 1; M b = 2; }"));
  EXPECT_EQ(original.canonical, "syntax = \"proto3\";\npackage p;\n\nmessage M {\n  int32 a = 1;\n  .p.M b = 2;\n}\n");
  EXPECT_EQ(ProtoFormsOf(original.proto_base64).normalized, original.normalized);
  for (const Case& each : cases) {
    const SchemaForms forms = ProtoFormsOf(Proto3File(each.body));
    EXPECT_EQ(forms.canonical == original.canonical, each.as_written) << each.body;
    EXPECT_EQ(forms.normalized == original.normalized, each.normalized) << each.body;
  }
}

}  // namespace
}  // namespace lakestream::schema
