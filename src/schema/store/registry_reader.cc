#include "schema/store/registry_reader.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/try.h"
#include "format/restore_record.h"
#include "format/transaction_records.h"
#include "schema/avro_schema.h"
#include "schema/json_schema.h"
#include "schema/protobuf/protobuf_schema.h"
#include "schema/store/record_scanner.h"

namespace lakestream::schema {
namespace {

constexpr std::size_t kSchemaCacheBytes = std::size_t{32} << 20;
constexpr int kMaxStateAttempts = 20;

std::size_t MemoryOf(const JsonValue& json) {
  std::size_t bytes = sizeof(JsonMember) + json.text.size();
  for (const JsonValue& item : json.items) bytes += MemoryOf(item);
  for (const JsonMember& member : json.members) bytes += member.name.size() + MemoryOf(member.value);
  return bytes;
}

std::size_t MemoryOf(const Schema& schema) {
  std::size_t bytes = sizeof(Schema);
  const auto add = [&bytes](const std::string& text) { bytes += 2 * sizeof(std::string) + text.size(); };
  for (const JsonValue& document : schema.documents) bytes += MemoryOf(document);
  for (const Type& type : schema.types) {
    bytes += sizeof(Type) + type.name.size();
    for (const std::string& alias : type.aliases) add(alias);
    for (const auto& [number, symbol] : type.symbols) add(symbol);
    for (const Field& field : type.fields) {
      bytes += sizeof(Field) + field.name.size();
      for (const std::string& alias : field.aliases) add(alias);
    }
  }
  return bytes;
}

Result<LoadedPtr> ParseSource(const SchemaText& source, std::span<const Dependency> dependencies,
                              const std::set<Reference>& resolved, Detail detail) {
  auto loaded = std::make_shared<LoadedSchema>();
  SchemaForms& forms = loaded->forms;
  LS_ASSIGN(loaded->schema,
            ParseSchema(source.language, source.text, dependencies, detail == Detail::kForms ? &forms : nullptr));
  loaded->source = source;
  loaded->detail = detail;
  loaded->resolved.assign(resolved.begin(), resolved.end());
  loaded->text_bytes = source.text.size();
  for (const Dependency& dependency : dependencies) loaded->text_bytes += dependency.text.size();
  loaded->memory = source.text.size() + MemoryOf(source.metadata) + MemoryOf(*loaded->schema);
  for (const std::string* form :
       {&forms.notation, &forms.canonical, &forms.compact, &forms.normalized, &forms.displaced, &forms.proto_base64}) {
    loaded->memory += form->size();
  }
  for (const Reference& one : resolved) loaded->memory += 2 * (sizeof(one) + one.name.size() + one.subject.size());
  return LoadedPtr(std::move(loaded));
}

Result<SchemaText> DecodeSchemaText(std::string_view value, const std::string& part) {
  if (std::optional<SchemaText> scanned = ScanSchemaText(value)) return *std::move(scanned);
  LS_ASSIGN(JsonFields fields, JsonFields::Parse(value, PartKey(part)));
  return TakeSchemaText(fields);
}

}  // namespace

Result<std::shared_ptr<const Schema>> ParseSchema(Language language, std::string_view text,
                                                  std::span<const Dependency> dependencies, SchemaForms* forms) {
  if (language == Language::kAvro) return ParseAvroSchema(text, dependencies, LogicalTypes::kApply, forms);
  if (language == Language::kJson) return ParseJsonSchema(text, dependencies, forms);
  return ParseProtobufSchema(text, dependencies, forms);
}

struct RegistryReader::Closure {
  bool first_of_name = true;             // otherwise every reference counts
  bool shadowed = false;                 // a reference did not count
  std::vector<Dependency> dependencies;  // each after those that it references
  std::set<Reference> seen;
  std::set<std::string> names;
  std::size_t bytes = 0;
};

StatePtr RegistryReader::Latest() {
  const MutexLock lock(mutex_);
  return latest_;
}

void RegistryReader::Remember(StatePtr state) {
  const MutexLock lock(mutex_);
  if (latest_ == nullptr || state->head_version > latest_->head_version) latest_.swap(state);
}

LoadedPtr RegistryReader::Cached(const std::string& part) {
  const MutexLock lock(mutex_);
  const auto found = cache_.find(part);
  return found == cache_.end() ? nullptr : found->second;
}

void RegistryReader::Remember(const std::string& part, LoadedPtr schema) {
  const std::size_t cost = schema->memory;
  const MutexLock lock(mutex_);
  if (const auto replaced = cache_.extract(part)) cache_bytes_ -= replaced.mapped()->memory;
  while (!cache_.empty() && cache_bytes_ + cost > kSchemaCacheBytes) {
    cache_bytes_ -= cache_.begin()->second->memory;
    cache_.erase(cache_.begin());
  }
  cache_.emplace(part, std::move(schema));
  cache_bytes_ += cost;
}

Task<Status> RegistryReader::ExplainAbsence(OpContext op, std::int64_t head_version, std::string key) {
  const std::string head_key(kRegistryHeadKey);
  LS_CO_ASSIGN(const ReadAnswer head, co_await metadata_.Get(op, Partition::OfKey(head_key), head_key));
  if (head && head->version != head_version) co_return PreconditionFailed("the schema registry has changed");
  co_return Corrupt("a part of the schema registry is missing").With("key", key);
}

Task<Result<Buffer>> RegistryReader::ReadPart(OpContext op, std::int64_t head_version, std::string name) {
  const std::string key = PartKey(name);
  LS_CO_ASSIGN(ReadAnswer part, co_await metadata_.Get(op, Partition::OfKey(key), key));
  if (part) co_return std::move(part->value);
  co_return co_await ExplainAbsence(op, head_version, key);
}

Task<Result<StatePtr>> RegistryReader::TryCurrent(OpContext op, BucketsByPart& buckets) {
  const std::string key(kRegistryHeadKey);
  LS_CO_ASSIGN(const ReadAnswer record, co_await metadata_.Get(op, Partition::OfKey(key), key));
  const StatePtr known = Latest();
  auto state = std::make_shared<RegistryState>();
  if (record) state->head_version = record->version;
  if (known != nullptr && known->head_version == state->head_version) co_return known;
  if (record) {
    LS_CO_ASSIGN(state->head, DecodeRegistryHead(record->value.text()));
  }
  const std::string restore_key(kRestoreKey);
  LS_CO_ASSIGN(const ReadAnswer restore, co_await metadata_.Get(op, Partition::OfKey(restore_key), restore_key));
  if (restore) state->head.next_id = std::max(state->head.next_id, FirstSchemaIdAfterRestore(restore->value.text()));
  state->buckets.assign(kRegistryBuckets, std::make_shared<const Bucket>(SubjectMap()));
  for (std::size_t i = 0; i < kRegistryBuckets; ++i) {
    const std::string& name = state->head.buckets[i];
    if (name.empty()) continue;
    std::shared_ptr<const Bucket>& bucket = buckets[name];
    if (known != nullptr && known->head.buckets[i] == name) bucket = known->buckets[i];
    if (bucket == nullptr) {
      LS_CO_ASSIGN(const Buffer value, co_await ReadPart(op, state->head_version, name));
      Task<Result<SubjectMap>> decoding =
          RunBlocking(runtime_, [&] { return DecodeBucket(value.text(), PartKey(name)); });
      LS_CO_ASSIGN(SubjectMap subjects, co_await decoding);
      bucket = std::make_shared<const Bucket>(std::move(subjects));
    }
    state->buckets[i] = bucket;
  }
  Remember(state);
  co_return StatePtr(std::move(state));
}

Task<Result<StatePtr>> RegistryReader::Current(OpContext op) {
  BucketsByPart buckets;  // kept between attempts, so that a busy writer cannot starve this reader
  for (int attempt = 0; attempt < kMaxStateAttempts; ++attempt) {
    Result<StatePtr> state = co_await TryCurrent(op, buckets);
    if (state.status().code() != StatusCode::kPreconditionFailed) co_return state;
  }
  co_return Unavailable("the schema registry changes faster than it can be read; try again");
}

Task<Result<SchemaText>> RegistryReader::ReadText(OpContext op, const RegistryState& state,
                                                  const SubjectVersion& version) {
  const std::vector<const SubjectVersion*> only(1, &version);
  LS_CO_ASSIGN(std::vector<SchemaText> texts, co_await ReadTexts(op, state, only));
  co_return std::move(texts[0]);
}

Task<Result<std::vector<SchemaText>>> RegistryReader::ReadTexts(OpContext op, const RegistryState& state,
                                                                std::span<const SubjectVersion* const> versions) {
  std::vector<SchemaText> texts(versions.size());
  std::vector<std::size_t> missing;
  std::vector<ReadRequest> requests;
  for (std::size_t i = 0; i < versions.size(); ++i) {
    if (const LoadedPtr cached = Cached(versions[i]->part)) {
      texts[i] = cached->source;
      continue;
    }
    const std::string key = PartKey(versions[i]->part);
    requests.push_back(ReadRequest{Partition::OfKey(key), key, KeyComparison::kEqual});
    missing.push_back(i);
  }
  if (missing.empty()) co_return texts;
  LS_CO_ASSIGN(const std::vector<ReadAnswer> parts, co_await metadata_.Read(op, std::move(requests)));
  for (std::size_t i = 0; i < parts.size(); ++i) {
    if (!parts[i]) co_return co_await ExplainAbsence(op, state.head_version, PartKey(versions[missing[i]]->part));
  }
  Task<Status> decoding = RunBlocking(runtime_, [&]() -> Status {
    for (std::size_t i = 0; i < parts.size(); ++i) {
      LS_ASSIGN(texts[missing[i]], DecodeSchemaText(parts[i]->value.text(), versions[missing[i]]->part));
    }
    return OkStatus();
  });
  LS_CO_TRY(co_await decoding);
  co_return texts;
}

Task<Status> RegistryReader::Collect(OpContext op, const RegistryState& state, const SchemaText& source,
                                     Closure& closure) {
  for (const Reference& reference : source.references) {
    if (closure.seen.contains(reference)) continue;
    if (closure.first_of_name && !closure.names.insert(reference.name).second) {
      closure.shadowed = true;
      continue;
    }
    closure.seen.insert(reference);
    const Subject* const subject = state.Find(reference.subject);
    const SubjectVersion* const version = subject == nullptr ? nullptr : subject->Find(reference.version);
    if (version == nullptr)
      co_return InvalidArgument("a referenced version does not exist").With("name", reference.name);
    closure.bytes += static_cast<std::size_t>(version->bytes);
    if (closure.seen.size() > kMaxDependencies || closure.bytes > kMaxDependencyBytes) {
      co_return InvalidArgument("a schema may reference at most 1,000 others, directly or not, with 4 MiB in all");
    }
    LS_CO_ASSIGN(SchemaText referenced, co_await ReadText(op, state, *version));
    if (referenced.language != source.language) {
      co_return InvalidArgument("a referenced schema has another type").With("name", reference.name);
    }
    LS_CO_TRY(co_await Collect(op, state, referenced, closure));
    closure.dependencies.push_back(Dependency{reference.name, std::move(referenced.text)});
  }
  co_return OkStatus();
}

Task<Result<LoadedPtr>> RegistryReader::ParseWith(OpContext op, const RegistryState& state, const SchemaText& source,
                                                  Detail detail, Closure& closure) {
  LS_CO_TRY(co_await Collect(op, state, source, closure));
  Task<Result<LoadedPtr>> parsing =
      RunBlocking(runtime_, [&] { return ParseSource(source, closure.dependencies, closure.seen, detail); });
  co_return co_await parsing;
}

Task<Result<LoadedPtr>> RegistryReader::Parse(OpContext op, const RegistryState& state, SchemaText source,
                                              Detail detail) {
  Closure closure;
  Result<LoadedPtr> loaded = co_await ParseWith(op, state, source, detail, closure);
  if (loaded.status().code() != StatusCode::kInvalidArgument || !closure.shadowed) co_return loaded;
  // Other clients ignore the names of Avro's references, so a schema may use one name for different types.
  closure = Closure();
  closure.first_of_name = false;
  co_return co_await ParseWith(op, state, source, detail, closure);
}

Task<Result<LoadedPtr>> RegistryReader::Load(OpContext op, const RegistryState& state, const SubjectVersion& version,
                                             Detail detail) {
  if (LoadedPtr cached = Cached(version.part); cached != nullptr && cached->detail >= detail) co_return cached;
  LS_CO_ASSIGN(SchemaText source, co_await ReadText(op, state, version));
  LS_CO_ASSIGN(LoadedPtr loaded, co_await Parse(op, state, std::move(source), detail));
  Remember(version.part, loaded);
  co_return loaded;
}

}  // namespace lakestream::schema
