#include "fuzz/fuzz_target.h"
#include "iceberg/format/manifest.h"
#include "iceberg/format/partition_spec.h"
#include "iceberg/format/table_metadata.h"

namespace lakestream {
namespace {

void FuzzManifestList(ByteSpan input) {
  const Result<iceberg::ManifestList> list = iceberg::DecodeManifestList(input, "o");
  const auto codes = {StatusCode::kCorrupt, StatusCode::kUnimplemented, StatusCode::kResourceExhausted};
  if (FuzzAnswer("manifest list", list.status(), codes, {"file=o"})) {
    (void)iceberg::EncodeManifestList(list->manifests, {});
  }
  iceberg::ManifestFile manifest;
  manifest.path = "o";
  manifest.added_files = 1;
  FuzzAnswer("manifest", iceberg::DecodeManifest(input, manifest, [](const iceberg::ManifestEntry&) {}), codes,
             {"file=o"});
}

void FuzzMetadata(ByteSpan input) {
  Result<JsonValue> json = ParseJson(AsText(input), "o");
  if (!json.ok()) return;
  const Result<iceberg::TableMetadata> metadata = iceberg::TableMetadata::Check(*std::move(json), "o");
  if (!FuzzAnswer("metadata", metadata.status(), {StatusCode::kCorrupt, StatusCode::kUnimplemented}, {})) return;
  (void)iceberg::PartitionTypes(iceberg::MakeSpec(iceberg::ByTimestamp(false), metadata->schema(), metadata->json),
                                metadata->schema());
  std::vector<TableField> fields = {{"key", "binary", false, 0, {}},
                                    {"headers", "list", false, 0, {{"element", "decimal(9,2)", false, 0, {}}}}};
  JsonValue schema = metadata->schema();
  std::int64_t last_id = 0;
  (void)iceberg::BindFields(fields, schema, last_id);
}

}  // namespace

void FuzzOne(ByteSpan input) {
  FuzzManifestList(input);
  FuzzMetadata(input);
}

}  // namespace lakestream
