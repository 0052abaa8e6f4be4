#include <algorithm>
#include <limits>
#include <map>
#include <utility>

#include "base/try.h"
#include "schema/compatibility/compatibility.h"
#include "server/registry/candidate.h"
#include "server/registry/registry_apis.h"

namespace lakestream::server::registry {
namespace {

constexpr std::int32_t kMaxSchemaId = std::numeric_limits<std::int32_t>::max();

/// The versions that the subject's level compares a new schema with, newest first.
std::vector<const schema::SubjectVersion*> VersionsToCheck(const RegistryCall& call, const std::string& name) {
  std::vector<const schema::SubjectVersion*> versions;
  const schema::Subject* const subject = call.Find(name, SubjectRight::kRead);
  if (subject == nullptr) return versions;
  const bool transitive = call.CompatibilityOf(name).ends_with("_TRANSITIVE");
  for (auto version = subject->versions.rbegin(); version != subject->versions.rend(); ++version) {
    if (!version->deleted && (transitive || versions.empty())) versions.push_back(&*version);
  }
  return versions;
}

/// Why the candidate cannot read the version, or else the reverse; empty if it can.
Task<Result<std::string>> CompareVersion(RegistryCall& call, const Candidate& candidate,
                                         const schema::SubjectVersion& version, bool backward) {
  const std::string key = candidate.identity.substr(0, 24) + (backward ? ">" : "<") + version.part;
  if (!call.work.Recall(key).empty()) co_return std::string();
  LS_CO_TRY(call.CheckWork());
  LS_CO_ASSIGN(const schema::LoadedPtr loaded, co_await call.Load(version, schema::Detail::kTypes));
  LS_CO_TRY(call.CheckWork());
  const schema::Schema& added = *candidate.loaded->schema;
  const schema::Schema& existing = *loaded->schema;
  std::size_t steps = 0;
  Task<std::string> comparing = RunBlocking(call.runtime, [&] {
    return schema::FindIncompatibility(backward ? added : existing, backward ? existing : added, &steps);
  });
  const std::string problem = co_await comparing;
  call.work.AddComparison(steps);
  if (problem.empty()) {
    call.work.Remember(key, "compatible");
    co_return problem;
  }
  const std::string name = "version " + std::to_string(version.version);
  const std::string verdict = backward ? "the new schema cannot read " + name : name + " cannot read the new schema";
  co_return verdict + ": " + problem;
}

/// Returns the first problem; empty if there is none.
Task<Result<std::string>> CheckVersions(RegistryCall& call, const Candidate& candidate,
                                        std::vector<const schema::SubjectVersion*> versions) {
  const std::string level = call.CompatibilityOf(candidate.subject);
  for (const schema::SubjectVersion* version : versions) {
    // The digest ignores the order of references, which decides what a repeated name means.
    if (level == "NONE" || (version->digest == candidate.digest && candidate.references.size() < 2)) continue;
    for (int direction = 0; direction < 2; ++direction) {
      const bool backward = direction == 0;
      if (level.starts_with(backward ? "FORWARD" : "BACKWARD")) continue;
      LS_CO_ASSIGN(std::string problem, co_await CompareVersion(call, candidate, *version, backward));
      if (!problem.empty()) co_return problem;
    }
  }
  co_return std::string();
}

/// By ID, the versions with the candidate's digest. Sharing an ID with a subject that the caller may not read would
/// reveal what that contains.
std::vector<const schema::SubjectVersion*> PossibleTwins(const RegistryCall& call, const Candidate& candidate) {
  std::map<std::int32_t, const schema::SubjectVersion*> twins;
  for (const std::shared_ptr<const schema::Bucket>& bucket : call.state.buckets) {
    for (const auto& [id, place] : bucket->by_id) {
      if (place.version->digest != candidate.digest || twins.contains(id)) continue;
      if (call.May(SubjectRight::kRead, place.subject->name)) twins.emplace(id, place.version);
    }
  }
  std::vector<const schema::SubjectVersion*> ordered;
  ordered.reserve(twins.size());
  for (const auto& [id, version] : twins) ordered.push_back(version);
  return ordered;
}

/// A version whose ID and text the candidate shares; null if it needs its own.
Task<Result<const schema::SubjectVersion*>> FindTwin(RegistryCall& call, const Candidate& candidate) {
  std::vector<const schema::SubjectVersion*> versions;
  if (!candidate.id) {
    auto searching = RunBlocking(call.runtime, [&] { return PossibleTwins(call, candidate); });
    versions = co_await searching;
  } else if (const std::vector<schema::VersionPlace> places = call.state.FindId(*candidate.id); !places.empty()) {
    versions.push_back(places[0].version);
  }
  LS_CO_ASSIGN(const schema::SubjectVersion* const twin, co_await FindSharing(call, candidate, versions));
  if (twin != nullptr || !candidate.id || versions.empty()) co_return twin;
  co_return call.Refuse(RegistryError::kNotPermitted, "another schema has the ID " + std::to_string(*candidate.id));
}

JsonValue RegisteredJson(const schema::SubjectVersion& version) {
  return JsonValue::Object()
      .Add("id", JsonValue::Int(version.id))
      .Add("version", JsonValue::Int(version.version))
      .Add("guid", JsonValue::String(schema::GuidText(version.guid())));
}

std::int64_t NextVersion(const RegistryCall& call, const std::string& name) {
  const schema::Subject* const subject = call.state.Find(name);
  return subject == nullptr || subject->versions.empty() ? 1 : std::int64_t{subject->versions.back().version} + 1;
}

void UpdateVersionProperty(std::int64_t version, JsonValue& metadata) {
  for (JsonMember& part : metadata.members) {
    for (JsonMember& entry : part.value.members) {
      if (part.name == "properties" && entry.name == kVersionProperty) entry.value.text = std::to_string(version);
    }
  }
}

Result<JsonValue> AddVersion(RegistryCall& call, const Candidate& candidate, const schema::SubjectVersion* twin) {
  schema::RegistryChange change;
  change.subject = call.CopySubject(candidate.subject);
  std::vector<schema::SubjectVersion>& versions = change.subject.versions;
  const std::int64_t next = NextVersion(call, candidate.subject);
  if (candidate.version &&
      (candidate.id ? change.subject.Find(*candidate.version) != nullptr : *candidate.version != next)) {
    return call.Refuse(RegistryError::kInvalidSchema, "the version is taken, or is not the subject's next");
  }
  if ((!candidate.version && next > kMaxSchemaId) ||
      (!candidate.id && twin == nullptr && call.state.head.next_id > kMaxSchemaId)) {
    return call.Refuse(RegistryError::kNotPermitted, "no IDs or version numbers are left");
  }
  schema::SubjectVersion added = twin == nullptr ? schema::SubjectVersion() : *twin;
  added.revision = call.state.head.revision + 1;
  if (twin == nullptr) {
    added.id = candidate.id.value_or(static_cast<std::int32_t>(call.state.head.next_id));
    added.part = change.text_part = schema::TextPartName(added.revision, call.runtime.random.Next(),
                                                         candidate.guid.value_or(GuidOf(candidate.source)));
    added.digest = candidate.digest;
    added.family = candidate.family;
    change.text = DumpJson(schema::SchemaTextToJson(candidate.source));
    added.bytes = static_cast<std::int64_t>(change.text.size());
    if (change.text.size() > 3 * schema::kMaxSchemaBytes) {
      return call.Refuse(RegistryError::kSchemaTooLarge, "a schema may have at most 3 MiB as a JSON string");
    }
  }
  added.version = candidate.version.value_or(static_cast<std::int32_t>(next));
  added.owner = OwnerOf(call);
  added.deleted = false;
  added.references = candidate.references;
  versions.insert(std::ranges::lower_bound(versions, added.version, {}, &schema::SubjectVersion::version), added);
  LS_TRY(ProposeChange(call, std::move(change)));
  return RegisteredJson(added);
}

Status CheckMode(RegistryCall& call, const Candidate& candidate) {
  LS_TRY(call.CheckWritable(candidate.subject));
  const bool importing = call.ModeOf(candidate.subject) == "IMPORT";
  if (importing != candidate.id.has_value()) {
    return call.Refuse(RegistryError::kNotPermitted, importing
                                                         ? "the subject is in import mode, so a schema needs an ID"
                                                         : "only a subject in import mode takes a schema with an ID");
  }
  // IDs are shared by all subjects.
  if (importing) return call.Authorize(SubjectRight::kRegister, "");
  const std::string& flaw = candidate.loaded->schema->flaw;
  return flaw.empty() ? OkStatus() : call.Refuse(RegistryError::kInvalidSchema, "Invalid schema: " + flaw);
}

}  // namespace

Task<Result<JsonValue>> RegisterSchema(RegistryCall& call) {
  LS_CO_ASSIGN(Candidate candidate, co_await ReadCandidate(call, SubjectRight::kRegister));
  // Repeating an import does not revive a version that was soft-deleted since.
  const bool exact = candidate.id && candidate.version;
  LS_CO_ASSIGN(const schema::SubjectVersion* const equal, co_await FindEqual(call, candidate, exact));
  // Serializers register each file that a schema imports, also if they may only read it.
  if (equal != nullptr) co_return RegisteredJson(*equal);
  LS_CO_TRY(call.Authorize(SubjectRight::kRegister, candidate.subject));
  LS_CO_TRY(CheckMode(call, candidate));
  if (!candidate.id) {
    LS_CO_ASSIGN(const std::string problem,
                 co_await CheckVersions(call, candidate, VersionsToCheck(call, candidate.subject)));
    if (!problem.empty()) {
      co_return call.Refuse(RegistryError::kIncompatible,
                            "Schema being registered is incompatible with an earlier schema for subject \"" +
                                candidate.subject + "\" (" + call.CompatibilityOf(candidate.subject) + "): " + problem);
    }
    LS_CO_TRY(co_await NormalizeCandidate(call, candidate));
    UpdateVersionProperty(NextVersion(call, candidate.subject), candidate.source.metadata);
  }
  LS_CO_ASSIGN(const schema::SubjectVersion* const twin, co_await FindTwin(call, candidate));
  Task<Result<JsonValue>> adding = RunBlocking(call.runtime, [&] { return AddVersion(call, candidate, twin); });
  co_return co_await adding;
}

Task<Result<JsonValue>> LookUpSchema(RegistryCall& call) {
  LS_CO_ASSIGN(Candidate candidate, co_await ReadCandidate(call, SubjectRight::kRead));
  candidate.id = candidate.version = std::nullopt;
  schema::VersionPlace place;
  LS_CO_ASSIGN(place.version, co_await FindEqual(call, candidate, call.Flag("deleted")));
  if (place.version == nullptr) {
    LS_CO_TRY(call.Authorize(SubjectRight::kRead, candidate.subject));
    LS_CO_TRY(call.FindSubject(candidate.subject, call.Flag("deleted")).status());
    co_return call.Refuse(RegistryError::kSchemaNotFound, "Schema not found");
  }
  place.subject = call.state.Find(candidate.subject);
  co_return call.DescribeVersion(place);
}

Task<Result<JsonValue>> TestCompatibility(RegistryCall& call) {
  LS_CO_TRY(call.AuthorizedSubject(SubjectRight::kRead).status());
  LS_CO_ASSIGN(const Candidate candidate, co_await ReadCandidate(call, SubjectRight::kRead));
  std::vector<const schema::SubjectVersion*> versions = VersionsToCheck(call, candidate.subject);
  // Anything is compatible with the latest version of a subject that has none.
  if (call.request.captures.size() > 1 && (!versions.empty() || call.request.captures[1] != "latest")) {
    const Result<schema::VersionPlace> place = call.FindVersion(candidate.subject, call.request.captures[1], false);
    if (call.error == RegistryError::kSubjectNotFound) call.error = RegistryError::kVersionNotFound;
    LS_CO_TRY(place.status());
    versions.assign(1, place->version);
  }
  const std::string& flaw = candidate.loaded->schema->flaw;
  std::string problem = flaw.empty() ? flaw : "Invalid schema: " + flaw;
  if (!problem.empty() && !call.Flag("verbose")) co_return call.Refuse(RegistryError::kInvalidSchema, problem);
  if (problem.empty()) {
    LS_CO_ASSIGN(problem, co_await CheckVersions(call, candidate, std::move(versions)));
  }
  JsonValue json = JsonValue::Object();
  json.Add("is_compatible", JsonValue::Bool(problem.empty()));
  JsonValue messages = JsonValue::Array();
  if (!problem.empty()) messages.Append(JsonValue::String(problem));
  if (call.Flag("verbose")) json.Add("messages", std::move(messages));
  co_return json;
}

}  // namespace lakestream::server::registry
