#pragma once

#include <string_view>

#include "schema/protobuf/proto_file.h"

namespace lakestream::schema {

/// Parses a .proto file by the grammar of Confluent's Java library, which is looser than protoc's: names may have
/// hyphens, any character may be escaped, an option may be a list, and a default need not suit its type. For a text
/// that protoc takes too, the file prints the same. Errors: invalid_argument.
Status ParseJavaSyntax(std::string_view text, ProtoUsage* usage, pb::FileDescriptorProto* file);

/// The same, but it also refuses what protoc would take and read differently, such as an octal number or a group.
Status ParseCommonSyntax(std::string_view text, ProtoUsage* usage, pb::FileDescriptorProto* file);

/// The semicolons, commas and opening braces outside comments and strings.
std::size_t CountProtoMarks(std::string_view text);

}  // namespace lakestream::schema
