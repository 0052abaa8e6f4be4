#pragma once

#include <map>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "meta/metadata_store.h"
#include "runtime/runtime.h"
#include "schema/store/registry_records.h"

namespace lakestream::schema {

/// The limits on the schemas that one schema references, directly or not.
inline constexpr std::size_t kMaxDependencies = 1000;
inline constexpr std::size_t kMaxDependencyBytes = std::size_t{4} << 20;

using StatePtr = std::shared_ptr<const RegistryState>;

/// How much of a schema is worked out.
enum class Detail : std::uint8_t { kTypes, kForms };

/// A parsed schema, and what it was parsed from.
struct LoadedSchema {
  SchemaText source;
  std::shared_ptr<const Schema> schema;
  Detail detail = Detail::kTypes;
  SchemaForms forms;                ///< Empty without Detail::kForms.
  std::vector<Reference> resolved;  ///< The references that count, direct or not, sorted.
  std::size_t text_bytes = 0;       ///< Of the schema and of those references.
  std::size_t memory = 0;           ///< An estimate, in bytes.
};
using LoadedPtr = std::shared_ptr<const LoadedSchema>;

/// Parses a schema of any language. Errors: invalid_argument.
Result<std::shared_ptr<const Schema>> ParseSchema(Language language, std::string_view text,
                                                  std::span<const Dependency> dependencies,
                                                  SchemaForms* forms = nullptr);

/// Reads the registry from the metadata store, and caches its immutable parts. Parsing runs on the blocking pool.
/// Thread safety: any thread. Besides the store's errors, calls fail with corrupt for a damaged record.
class RegistryReader {
 public:
  RegistryReader(Runtime& runtime, MetadataStore& metadata) : runtime_(runtime), metadata_(metadata) {}

  /// The state with every change that was acknowledged before the call. One read if nothing has changed.
  Task<Result<StatePtr>> Current(OpContext op);

  /// Errors: precondition_failed if the version was deleted after `state`; use a later state.
  Task<Result<SchemaText>> ReadText(OpContext op, const RegistryState& state, const SubjectVersion& version);
  /// The same for several versions, with one call of the store.
  Task<Result<std::vector<SchemaText>>> ReadTexts(OpContext op, const RegistryState& state,
                                                  std::span<const SubjectVersion* const> versions);
  /// Errors: those of ReadText and of Parse.
  Task<Result<LoadedPtr>> Load(OpContext op, const RegistryState& state, const SubjectVersion& version,
                               Detail detail = Detail::kTypes);
  /// Parses `source` with the schemas that it references. As in Java, a name means its first reference, depth first.
  /// Errors: invalid_argument; those of ReadText.
  Task<Result<LoadedPtr>> Parse(OpContext op, const RegistryState& state, SchemaText source, Detail detail);
  /// Null unless the part's schema is in the cache.
  LoadedPtr Cached(const std::string& part);

 private:
  struct Closure;
  using BucketsByPart = std::map<std::string, std::shared_ptr<const Bucket>>;

  /// The error for a part that is absent.
  Task<Status> ExplainAbsence(OpContext op, std::int64_t head_version, std::string key);
  Task<Result<Buffer>> ReadPart(OpContext op, std::int64_t head_version, std::string name);
  Task<Result<StatePtr>> TryCurrent(OpContext op, BucketsByPart& buckets);
  Task<Status> Collect(OpContext op, const RegistryState& state, const SchemaText& source, Closure& closure);
  Task<Result<LoadedPtr>> ParseWith(OpContext op, const RegistryState& state, const SchemaText& source, Detail detail,
                                    Closure& closure);
  StatePtr Latest();
  void Remember(StatePtr state);
  void Remember(const std::string& part, LoadedPtr schema);

  Runtime& runtime_;
  MetadataStore& metadata_;
  Mutex mutex_;
  StatePtr latest_ LS_GUARDED_BY(mutex_);
  std::map<std::string, LoadedPtr> cache_ LS_GUARDED_BY(mutex_);  // by part, and so by age
  std::size_t cache_bytes_ LS_GUARDED_BY(mutex_) = 0;
};

}  // namespace lakestream::schema
