#pragma once

#include <google/protobuf/descriptor.pb.h>

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "lakestream/status.h"

namespace lakestream::schema {

namespace pb = google::protobuf;

/// One Protobuf file before its names and options are resolved.
struct ProtoFile {
  /// Whether a nested message stands for a `map<>` in a text. Java gives it no position.
  bool IsImplicit(const pb::DescriptorProto& message) const { return from_text && message.options().map_entry(); }

  pb::FileDescriptorProto proto;
  bool from_text = false;
  bool from_java = false;  ///< A descriptor with the file name that Confluent's Java library gives all of its own.
};

inline constexpr int kMaxProtoNesting = 30;
inline constexpr std::size_t kMaxProtoTokens = 700'000;
/// Each part of an option's name becomes a message.
inline constexpr std::size_t kTokensOfOptionNamePart = 10;
inline constexpr std::string_view kProtoTooDeep = "the schema is nested more than 30 levels deep";
inline constexpr std::string_view kTooManyProtoTokens = "the schema has more than 700,000 tokens";
inline constexpr std::string_view kTooManyProtoElements = "the schema has more than 50,000 elements";

/// What the files of one schema have used of their limits.
struct ProtoUsage {
  std::size_t tokens = 0;
  std::size_t separators = 0;
  std::size_t elements = 0;
  std::size_t protoc_marks = 0;  ///< CountProtoMarks of the texts that went to protoc's parser.
};

/// The name that Confluent's registry gives a schema's own file.
inline constexpr char kRootFileName[] = "default";

/// protoc has no options whose value is a list, so such a value is kept as the only field of a message.
inline constexpr std::string_view kOptionListField = "__list :";

/// Reads a .proto file or a FileDescriptorProto in Base64, in linear time. Without `protoc_first`, protoc's parser,
/// which is several times slower, gets only a text that ParseCommonSyntax refuses. Errors: invalid_argument.
Result<ProtoFile> ReadProtoFile(const std::string& name, std::string_view text, bool protoc_first, ProtoUsage* usage);

/// The files under google/ and confluent/ that clients import without registering them, each after its imports.
const std::vector<ProtoFile>& WellKnownFiles();

/// Whether a message has the option map_entry, and a key and a value that a map can have.
bool IsMapEntry(const pb::DescriptorProto& message);

/// snake_case as camelCase.
std::string CamelCase(std::string_view name);

}  // namespace lakestream::schema
