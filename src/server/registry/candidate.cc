#include "server/registry/candidate.h"

#include <openssl/evp.h>

#include <algorithm>
#include <limits>
#include <ranges>
#include <set>
#include <utility>

#include "base/try.h"

namespace lakestream::server::registry {
namespace {

constexpr std::size_t kMaxReferenceNameBytes = 1024;

Status ResolveReferences(RegistryCall& call, Candidate& candidate) {
  const bool with_deleted = call.ModeOf(candidate.subject) == "IMPORT" || call.Flag("deleted");
  for (schema::Reference& reference : candidate.source.references) {
    if (reference.name.empty() || reference.name.size() > kMaxReferenceNameBytes) {
      return call.Refuse(RegistryError::kInvalidSchema, "the name of a reference must have 1 to 1,024 bytes");
    }
    const Result<schema::VersionPlace> place =
        call.FindReadableVersion(reference.subject, std::to_string(reference.version), with_deleted);
    if (call.error == RegistryError::kForbidden) return place.status();
    if (!place.ok()) {
      return call.Refuse(RegistryError::kInvalidSchema,
                         "invalid reference " + reference.name + ": " + std::string(place.status().message()));
    }
    reference.version = place->version->version;
    candidate.references.push_back(place->version->revision);
  }
  return OkStatus();
}

bool HasRules(const JsonValue& value) {
  return !value.items.empty() ||
         std::ranges::any_of(value.members, [](const JsonMember& member) { return HasRules(member.value); });
}

/// Sorts an array of strings and removes its repetitions. False if it is something else.
bool MakeStringSet(JsonValue& list) {
  const auto is_string = [](const JsonValue& item) { return item.kind == JsonValue::Kind::kString; };
  if (list.kind != JsonValue::Kind::kArray || !std::ranges::all_of(list.items, is_string)) return false;
  std::ranges::sort(list.items, {}, &JsonValue::text);
  list.items.erase(std::unique(list.items.begin(), list.items.end()), list.items.end());
  return true;
}

/// Sorted and without empty parts; null if nothing is left.
Result<JsonValue> TidyMetadata(JsonValue given) {
  if (given.kind == JsonValue::Kind::kNull) return given;
  bool valid = given.kind == JsonValue::Kind::kObject;
  JsonValue tidy = JsonValue::Object();
  for (auto& [name, part] : given.members) {
    if (part.kind == JsonValue::Kind::kNull || (name != "tags" && name != "properties" && name != "sensitive"))
      continue;
    valid = valid && (name == "sensitive" ? MakeStringSet(part) : part.kind == JsonValue::Kind::kObject);
    for (JsonMember& entry : part.members) {
      valid = valid && (name == "tags" ? MakeStringSet(entry.value) : entry.value.kind == JsonValue::Kind::kString);
    }
    if (!part.members.empty() || !part.items.empty()) tidy.Add(name, std::move(part));
  }
  if (!valid) return InvalidArgument("the tags, properties and sensitive names of metadata must be strings");
  return tidy.members.empty() ? JsonValue() : schema::SortMembers(std::move(tidy));
}

Status TakeCandidate(JsonFields& body, Candidate& candidate) {
  constexpr std::int64_t kMaxNumber = std::numeric_limits<std::int32_t>::max();
  LS_ASSIGN(candidate.source, schema::TakeSchemaText(body));
  LS_ASSIGN(const std::optional<std::int64_t> id, body.TakeOptionalInt("id", -1, kMaxNumber));
  LS_ASSIGN(const std::optional<std::int64_t> version, body.TakeOptionalInt("version", -1, kMaxNumber));
  if (id > 0) candidate.id = static_cast<std::int32_t>(*id);
  if (version > 0) candidate.version = static_cast<std::int32_t>(*version);
  if (candidate.id) candidate.guid = schema::ParseGuid(body.Take("guid").value_or(JsonValue()).text);
  candidate.inherits_metadata = candidate.source.metadata.kind == JsonValue::Kind::kNull;
  LS_ASSIGN(candidate.source.metadata, TidyMetadata(std::move(candidate.source.metadata)));
  // Dropping a rule could, for example, turn off the encryption of a field.
  if (HasRules(body.Take("ruleSet").value_or(JsonValue()))) return body.Fail("rules are not supported", "ruleSet");
  for (const std::string_view name : {"schemaTagsToAdd", "schemaTagsToRemove"}) {
    if (!body.Take(name).value_or(JsonValue()).items.empty()) return body.Fail("editing tags is not supported", name);
  }
  return OkStatus();
}

bool MayReadSomeVersion(RegistryCall& call, const std::string& name) {
  const schema::Subject* const subject = call.state.Find(name);
  return subject != nullptr && std::ranges::any_of(subject->versions, [&](const schema::SubjectVersion& version) {
           return call.MayRead({subject, &version});
         });
}

/// A version's number can be used again after a permanent delete, but its revision cannot.
std::string IdentityOf(const Candidate& candidate) {
  JsonValue names = JsonValue::Array();
  for (const schema::Reference& reference : candidate.source.references)
    names.Append(JsonValue::String(reference.name));
  for (const std::int64_t revision : candidate.references) names.Append(JsonValue::Int(revision));
  return Sha256Text(Sha256Text(candidate.source.text).append(schema::LanguageName(candidate.source.language)) +
                    DumpJson(names));
}

Result<Candidate> ReadRequest(RegistryCall& call, SubjectRight right) {
  Candidate candidate;
  LS_ASSIGN(candidate.subject, call.SubjectInPath());
  if (!call.May(right, candidate.subject) && !MayReadSomeVersion(call, candidate.subject)) {
    LS_TRY(call.Authorize(right, candidate.subject));
  }
  LS_ASSIGN(JsonFields body, call.Body());
  const Status taken = TakeCandidate(body, candidate);
  if (!taken.ok()) return call.Refuse(RegistryError::kInvalidSchema, taken.message());
  if (candidate.source.text.size() > schema::kMaxSchemaBytes) {
    return call.Refuse(RegistryError::kSchemaTooLarge, "a schema may have at most 1 MiB");
  }
  if (candidate.source.references.size() > schema::kMaxDependencies) {
    return call.Refuse(RegistryError::kInvalidSchema, "a schema may have at most 1,000 references");
  }
  LS_TRY(ResolveReferences(call, candidate));
  candidate.identity = IdentityOf(candidate);
  candidate.normalize = call.Flag("normalize") || call.Normalizes(candidate.subject);
  return candidate;
}

std::string FamilyOf(const schema::LoadedSchema& loaded) {
  const bool protobuf = loaded.source.language == schema::Language::kProtobuf;
  return Sha256Text(protobuf ? loaded.forms.normalized : loaded.forms.canonical).substr(0, 16);
}

Status Fingerprint(Candidate& candidate) {
  schema::SchemaText normal{candidate.source.language, candidate.loaded->forms.notation, candidate.source.references};
  std::ranges::stable_sort(normal.references, {}, &schema::Reference::name);
  candidate.digest = Sha256Text(DumpJson(schema::SchemaTextToJson(normal)));
  candidate.family = FamilyOf(*candidate.loaded);
  if (normal.language != schema::Language::kProtobuf) candidate.source.text = candidate.loaded->forms.compact;
  return OkStatus();
}

Task<Status> ParseCandidate(RegistryCall& call, Candidate& candidate) {
  schema::LoadedPtr& parsed = call.work.Parsed(candidate.identity);
  if (parsed == nullptr) {
    LS_CO_TRY(call.CheckWork());
    const Result<schema::LoadedPtr> loaded =
        co_await call.reader.Parse(call.context.op(), call.state, candidate.source, schema::Detail::kForms);
    if (loaded.status().code() == StatusCode::kInvalidArgument) {
      co_return call.Refuse(RegistryError::kInvalidSchema, "Invalid schema: " + std::string(loaded.status().message()));
    }
    LS_CO_ASSIGN(parsed, loaded);
    call.work.AddParse(loaded);
    call.work.MarkFirstParse(candidate.identity, *parsed);
  }
  candidate.loaded = parsed;
  Task<Status> hashing = RunBlocking(call.runtime, [&] { return Fingerprint(candidate); });
  co_return co_await hashing;
}

/// Null if this release's limits refuse the version.
Task<Result<schema::LoadedPtr>> LoadForms(RegistryCall& call, const schema::SubjectVersion& version) {
  Result<schema::LoadedPtr> loaded = co_await call.Load(version, schema::Detail::kForms);
  if (loaded.status().code() == StatusCode::kInvalidArgument) co_return schema::LoadedPtr();
  co_return loaded;
}

/// For a version whose bucket does not say.
Task<Result<std::string>> FindFamily(RegistryCall& call, const schema::SubjectVersion& version) {
  LS_CO_TRY(call.CheckWork());
  LS_CO_ASSIGN(const schema::LoadedPtr loaded, co_await LoadForms(call, version));
  std::string family = loaded == nullptr ? "none" : FamilyOf(*loaded);
  call.work.Remember(version.part, family);
  co_return family;
}

JsonValue WithoutVersionProperty(JsonValue metadata) {
  for (JsonMember& part : metadata.members) {
    if (part.name != "properties") continue;
    std::erase_if(part.value.members, [](const JsonMember& property) { return property.name == kVersionProperty; });
  }
  Result<JsonValue> tidy = TidyMetadata(std::move(metadata));
  return tidy.ok() ? *std::move(tidy) : JsonValue();
}

/// A request need not repeat the version property, which the registry maintains.
bool MetadataFinds(const JsonValue& asked, const JsonValue& stored) {
  return asked == stored || asked == WithoutVersionProperty(stored);
}

/// Whether records that are written for the candidate mean the same under `stored`, and the texts count as one.
bool IsSameSchema(const Candidate& candidate, const schema::LoadedSchema& stored, bool same_notation, bool inlining) {
  const schema::LoadedSchema& own = *candidate.loaded;
  if (own.source.language != stored.source.language || candidate.displaced != stored.forms.displaced) return false;
  const auto set_of = [](const std::vector<schema::Reference>& list) { return std::set(list.begin(), list.end()); };
  const bool inlined = inlining && own.source.language == schema::Language::kAvro && own.source.references.empty();
  if (!inlined &&
      (own.resolved != stored.resolved || set_of(own.source.references) != set_of(stored.source.references))) {
    return false;
  }
  return same_notation || own.forms.canonical == stored.forms.canonical ||
         (candidate.normalize && !own.forms.normalized.empty() && own.forms.normalized == stored.forms.normalized);
}

Task<Result<bool>> CompareWithStored(RegistryCall& call, const Candidate& candidate,
                                     const schema::SubjectVersion& version, bool sharing) {
  // The lookup of a known text takes one request, however large it is.
  if (call.work.has_read()) LS_CO_TRY(call.CheckWork());
  call.work.AddRead(version);
  LS_CO_ASSIGN(const schema::SchemaText text, co_await call.reader.ReadText(call.context.op(), call.state, version));
  const JsonValue& metadata = candidate.source.metadata;
  if (sharing ? metadata != text.metadata : !MetadataFinds(metadata, text.metadata)) co_return false;
  if (text.language == candidate.source.language && text.text == candidate.source.text &&
      text.references == candidate.source.references && candidate.displaced == candidate.loaded->forms.displaced) {
    co_return true;
  }
  LS_CO_TRY(call.CheckWork());
  LS_CO_ASSIGN(const schema::LoadedPtr stored, co_await LoadForms(call, version));
  if (stored == nullptr) co_return false;
  co_return IsSameSchema(candidate, *stored, version.digest == candidate.digest, !sharing);
}

/// What the result of a comparison with a stored version depends on, besides the version.
std::string QuestionOf(const Candidate& candidate, bool sharing) {
  const std::string flags = {static_cast<char>(sharing), static_cast<char>(candidate.normalize),
                             static_cast<char>(candidate.displaced.empty())};
  return Sha256Text(candidate.identity + flags + DumpJson(candidate.source.metadata)).substr(0, 24);
}

Task<Result<bool>> Matches(RegistryCall& call, const Candidate& candidate, const std::string& question,
                           const schema::SubjectVersion& version, bool sharing) {
  if (!call.work.Recall(question + version.part).empty()) co_return false;
  LS_CO_ASSIGN(const bool matches, co_await CompareWithStored(call, candidate, version, sharing));
  if (!matches) call.work.Remember(question + version.part, "differs");
  co_return matches;
}

Task<Result<const schema::SubjectVersion*>> FindInSubject(RegistryCall& call, const Candidate& candidate,
                                                          const schema::Subject& subject, bool with_deleted) {
  const bool readable = call.May(SubjectRight::kRead, subject.name);
  const std::string question = QuestionOf(candidate, false);
  for (int pass = 0; pass < 2; ++pass) {
    for (std::size_t i = subject.versions.size(); i-- > 0;) {
      const schema::SubjectVersion& version = subject.versions[i];
      if ((version.digest == candidate.digest) != (pass == 0) || (version.deleted && !with_deleted)) continue;
      if (version.id != candidate.id.value_or(version.id)) continue;
      if (version.version != candidate.version.value_or(version.version)) continue;
      if (pass == 1 && !version.family.empty() && version.family != candidate.family) continue;
      if (!readable && !call.MayRead(schema::VersionPlace{&subject, &version})) continue;
      if (pass == 1 && version.family.empty()) {
        std::string family = call.work.Recall(version.part);
        if (family.empty()) {
          LS_CO_ASSIGN(family, co_await FindFamily(call, version));
        }
        if (family != candidate.family) continue;
      }
      LS_CO_ASSIGN(const bool matches, co_await Matches(call, candidate, question, version, false));
      if (matches) co_return &version;
    }
  }
  co_return static_cast<const schema::SubjectVersion*>(nullptr);
}

}  // namespace

Task<Result<Candidate>> ReadCandidate(RegistryCall& call, SubjectRight right) {
  Task<Result<Candidate>> reading = RunBlocking(call.runtime, [&] { return ReadRequest(call, right); });
  LS_CO_ASSIGN(Candidate candidate, co_await reading);
  LS_CO_TRY(co_await ParseCandidate(call, candidate));
  // A serializer does not know the subject's setting, so only its own parameter changes how it counts.
  const schema::SchemaForms& forms = candidate.loaded->forms;
  if (!call.Flag("normalize") || !forms.normalizing_renumbers) candidate.displaced = forms.displaced;
  co_return candidate;
}

Task<Status> NormalizeCandidate(RegistryCall& call, Candidate& candidate) {
  const schema::SchemaForms& forms = candidate.loaded->forms;
  if (!candidate.normalize || forms.normalized.empty() || forms.normalized == forms.canonical ||
      !candidate.displaced.empty()) {
    co_return OkStatus();
  }
  // The new text will take as long to parse, so a request that has done much already stops before it.
  call.work.AddParse(candidate.loaded);
  candidate.source.text = forms.normalized;
  candidate.identity = IdentityOf(candidate);
  co_return co_await ParseCandidate(call, candidate);
}

Task<Result<const schema::SubjectVersion*>> FindEqual(RegistryCall& call, Candidate& candidate, bool with_deleted) {
  const schema::Subject* const subject = call.state.Find(candidate.subject);
  const schema::SubjectVersion* equal = nullptr;
  if (subject == nullptr) co_return equal;
  LS_CO_ASSIGN(equal, co_await FindInSubject(call, candidate, *subject, with_deleted));
  const schema::SubjectVersion* const latest = LatestVersion(*subject, false);
  if (equal != nullptr || latest == nullptr || candidate.id || !candidate.inherits_metadata) co_return equal;
  call.work.AddRead(*latest);
  LS_CO_ASSIGN(schema::SchemaText text, co_await call.reader.ReadText(call.context.op(), call.state, *latest));
  if (text.metadata.kind == JsonValue::Kind::kNull) co_return equal;
  candidate.source.metadata = WithoutVersionProperty(text.metadata);
  LS_CO_ASSIGN(equal, co_await FindInSubject(call, candidate, *subject, with_deleted));
  candidate.source.metadata = std::move(text.metadata);
  co_return equal;
}

Task<Result<const schema::SubjectVersion*>> FindSharing(RegistryCall& call, const Candidate& candidate,
                                                        std::vector<const schema::SubjectVersion*> versions) {
  const std::string question = QuestionOf(candidate, true);
  for (const schema::SubjectVersion* version : versions) {
    LS_CO_ASSIGN(const bool matches, co_await Matches(call, candidate, question, *version, true));
    if (matches) co_return version;
  }
  co_return static_cast<const schema::SubjectVersion*>(nullptr);
}

schema::Guid GuidOf(const schema::SchemaText& source) {
  std::string input = source.text;
  for (const schema::Reference& reference : source.references) {
    input.append(reference.name).append(reference.subject);
    for (const int shift : {24, 16, 8, 0}) input += static_cast<char>(reference.version >> shift);
  }
  if (source.metadata.kind != JsonValue::Kind::kNull) input += '\1';
  for (const std::string_view name : {"tags", "properties", "sensitive"}) {
    const JsonValue* const part = source.metadata.Find(name);
    if (part == nullptr) continue;
    for (const JsonMember& entry : part->members) {
      input.append(entry.name).append(entry.value.text);
      for (const JsonValue& tag : entry.value.items) input += tag.text;
    }
    for (const JsonValue& item : part->items) input += item.text;
  }
  std::uint8_t digest[EVP_MAX_MD_SIZE] = {};
  // A system in FIPS mode has no MD5.
  for (const EVP_MD* hash : {EVP_md5(), EVP_sha256()}) {
    if (EVP_Digest(input.data(), input.size(), digest, nullptr, hash, nullptr) == 1) break;
  }
  schema::Guid guid = {};
  std::copy_n(digest, guid.size(), guid.begin());
  return guid;
}

}  // namespace lakestream::server::registry
