// Prints the persistent records of an Oxia namespace, or loads them into an empty one with as many shards.
//
// usage: oxia_listing print|load|put URL
// Each line is a JSON object. Loading keeps shards and versions. Oxia assigns new creation times.
// A line for "put" has a partition instead of those, and deletes its key if it has no value.

#include <algorithm>
#include <iostream>
#include <string>
#include <vector>

#include "base/try.h"
#include "codec/base64.h"
#include "format/json.h"
#include "format/key_bounds.h"
#include "meta/oxia/oxia_metadata_store.h"
#include "runtime/thread_runtime.h"
#include "runtime/wait.h"

namespace lakestream {
namespace {

Status PrintShard(MetadataStore& store, const Partition& shard, std::int64_t number) {
  std::vector<MetadataRecord> records;
  for (const KeyRange& range : {KeyRange{shard, "!", EndOfSubtree("")}, KeyRange{shard, "/", EndOfSubtree("/")}}) {
    for (std::optional<std::string> cursor = ""; cursor;) {
      LS_ASSIGN(ScanPage page, Wait(store.Scan(OpContext(), range, *cursor, 1000)));
      records.insert(records.end(), page.records.begin(), page.records.end());
      cursor = std::move(page.next);
    }
  }
  std::ranges::sort(records, {}, &MetadataRecord::version);
  for (const MetadataRecord& record : records) {
    if (record.ephemeral || record.key.starts_with("__oxia/")) continue;
    JsonValue line = JsonValue::Object();
    line.Add("shard", JsonValue::Int(number))
        .Add("version", JsonValue::Int(record.version))
        .Add("key", JsonValue::String(record.key))
        .AddBytes("value", record.value.text());
    std::cout << DumpJson(line) << "\n";
  }
  return OkStatus();
}

Status LoadRecord(MetadataStore& store, const std::string& line) {
  LS_ASSIGN(JsonFields fields, JsonFields::Parse(line, "listing"));
  const std::vector<Partition> shards = store.ShardPartitions();
  LS_ASSIGN(const std::int64_t shard, fields.TakeInt("shard", 0, std::ssize(shards) - 1));
  LS_ASSIGN(const std::int64_t version, fields.TakeInt("version", 0));
  LS_ASSIGN(const std::string key, fields.TakeString("key"));
  LS_ASSIGN(std::optional<std::string> value, fields.TakeOptionalString("value"));
  if (!value) {
    LS_ASSIGN(const std::string encoded, fields.TakeString("value_base64"));
    LS_ASSIGN(value, Base64Decode(encoded));
  }
  // Log IDs are versions, and each write takes its shard's next one.
  const Partition& partition = shards[static_cast<std::size_t>(shard)];
  for (std::int64_t written = -1; written < version;) {
    LS_ASSIGN(const WriteAnswer answer, Wait(store.Put(OpContext(), partition, key, Buffer::CopyOf(*value))));
    written = answer.version;
  }
  return OkStatus();
}

Status PutRecord(MetadataStore& store, const std::string& line) {
  LS_ASSIGN(JsonFields fields, JsonFields::Parse(line, "listing"));
  LS_ASSIGN(const std::string key, fields.TakeString("key"));
  LS_ASSIGN(const std::string partition, fields.TakeString("partition"));
  LS_ASSIGN(const std::optional<std::string> encoded, fields.TakeOptionalString("value_base64"));
  if (!encoded) return Wait(store.Delete(OpContext(), Partition::Named(partition), key));
  LS_ASSIGN(const std::string value, Base64Decode(*encoded));
  return Wait(store.Put(OpContext(), Partition::Named(partition), key, Buffer::CopyOf(value))).status();
}

Status Run(const std::string& action, const std::string& url) {
  LS_ASSIGN(const OxiaOptions options, ParseOxiaUrl(url));
  ThreadRuntime threads{ThreadRuntimeOptions()};
  LS_ASSIGN(const auto store, Wait(OpenOxiaMetadataStore(threads.runtime(), OpContext(), options)));
  Status status;
  if (action != "print") {
    const auto store_line = action == "load" ? LoadRecord : PutRecord;
    for (std::string line; status.ok() && std::getline(std::cin, line);) status = store_line(*store, line);
  } else {
    std::int64_t number = 0;
    for (const Partition& shard : store->ShardPartitions()) {
      if (status.ok()) status = PrintShard(*store, shard, number++);
    }
  }
  const Status stopped = Wait(store->Stop(OpContext()));
  return status.ok() ? stopped : status;
}

}  // namespace
}  // namespace lakestream

int main(int argc, char** argv) {
  if (argc != 3) return 2;
  const lakestream::Status status = lakestream::Run(argv[1], argv[2]);
  if (!status.ok()) std::cerr << status.ToString() << "\n";
  return status.ok() ? 0 : 1;
}
