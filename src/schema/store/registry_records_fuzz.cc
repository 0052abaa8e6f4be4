#include <string>

#include "fuzz/fuzz_target.h"
#include "schema/store/record_scanner.h"
#include "schema/store/registry_records.h"

// Input: the registry's head, a bucket, or the text of a schema.

namespace lakestream {

void FuzzOne(ByteSpan input) {
  using namespace schema;
  const Result<RegistryHead> head = DecodeRegistryHead(AsText(input));
  if (FuzzAnswer("head", head.status(), {StatusCode::kCorrupt, StatusCode::kUnimplemented})) {
    const std::string encoded = EncodeRegistryHead(*head);
    LS_INVARIANT(EncodeRegistryHead(DecodeRegistryHead(encoded).value()) == encoded, "a head survives a round trip");
  }
  const Result<SubjectMap> subjects = DecodeBucket(AsText(input), "bucket");
  if (FuzzAnswer("bucket", subjects.status(), {StatusCode::kCorrupt})) {
    const std::string encoded = EncodeBucket(*subjects);
    LS_INVARIANT(EncodeBucket(DecodeBucket(encoded, "bucket").value()) == encoded, "a bucket survives a round trip");
    LS_INVARIANT(ScanBucket(encoded).has_value(), "the scanner takes what the encoder writes");
    // White space keeps a text from the scanner.
    const Result<SubjectMap> parsed = DecodeBucket(std::string(AsText(input)) + " ", "bucket");
    LS_INVARIANT(parsed.ok() && EncodeBucket(*parsed) == encoded, "the scanner and the parser agree");
  }
  Result<JsonFields> fields = JsonFields::Parse(AsText(input), "text");
  if (fields.ok()) FuzzAnswer("text", TakeSchemaText(*fields).status(), {StatusCode::kCorrupt});
}

}  // namespace lakestream
