#include <algorithm>
#include <set>
#include <utility>

#include "base/parse_number.h"
#include "base/try.h"
#include "server/registry/registry_apis.h"

namespace lakestream::server::registry {
namespace {

using schema::Subject;
using schema::SubjectVersion;
using schema::VersionPlace;

constexpr std::int64_t kMaxListedSchemaBytes = std::int64_t{16} << 20;

/// Keeps what the parameters offset and limit select.
template <class Item>
Status KeepPage(RegistryCall& call, std::vector<Item>& items) {
  const auto offset = ParseNumber<std::int32_t>(call.request.Query("offset").value_or("0"));
  const auto limit = ParseNumber<std::int32_t>(call.request.Query("limit").value_or("-1"));
  if (!offset || !limit || *offset < 0) return call.Refuse(RegistryError::kBadRequest, "invalid offset or limit");
  items.erase(items.begin(), items.begin() + std::min<std::ptrdiff_t>(*offset, std::ssize(items)));
  if (*limit >= 0 && *limit < std::ssize(items)) items.resize(static_cast<std::size_t>(*limit));
  return OkStatus();
}

Result<JsonValue> Paged(RegistryCall& call, JsonValue array) {
  LS_TRY(KeepPage(call, array.items));
  return array;
}

bool IsSelected(const RegistryCall& call, bool deleted) {
  return call.Flag("deletedOnly") ? deleted : !deleted || call.Flag("deleted");
}

/// The subjects with versions that the caller may read and that start with subjectPrefix, sorted by name.
std::vector<const Subject*> ReadableSubjects(const RegistryCall& call) {
  std::string prefix = call.request.Query("subjectPrefix").value_or("");
  if (prefix.starts_with(":*:") || prefix.starts_with(":.:")) prefix.erase(0, 3);
  std::vector<const Subject*> subjects;
  for (const std::shared_ptr<const schema::Bucket>& bucket : call.state.buckets) {
    for (const auto& [name, subject] : bucket->subjects) {
      if (name.starts_with(prefix) && !subject.versions.empty() && call.May(SubjectRight::kRead, name)) {
        subjects.push_back(&subject);
      }
    }
  }
  std::ranges::sort(subjects, {}, &Subject::name);
  return subjects;
}

/// The versions with the ID or GUID in the path.
std::vector<VersionPlace> PlacesInPath(const RegistryCall& call) {
  const std::string& name = call.request.captures[0];
  if (call.request.segments[1] == "ids") return call.state.FindId(ParseNumber<std::int32_t>(name).value_or(-1));
  const std::optional<schema::Guid> guid = schema::ParseGuid(name);
  return guid ? call.state.FindGuid(*guid) : std::vector<VersionPlace>();
}

/// An ID that the caller may not read looks like one that does not exist.
Result<std::vector<VersionPlace>> ReadablePlaces(RegistryCall& call) {
  std::vector<VersionPlace> places = PlacesInPath(call);
  std::erase_if(places, [&](const VersionPlace& place) { return !call.MayRead(place); });
  if (places.empty()) return call.Refuse(RegistryError::kSchemaNotFound, "Schema not found");
  return places;
}

/// Stops at the first, since thousands of subjects may share an ID.
const SubjectVersion* FindReadableId(RegistryCall& call) {
  const std::int32_t id = ParseNumber<std::int32_t>(call.request.captures[0]).value_or(-1);
  for (const std::shared_ptr<const schema::Bucket>& bucket : call.state.buckets) {
    for (auto [at, end] = bucket->by_id.equal_range(id); at != end; ++at) {
      if (call.MayRead(at->second)) return at->second.version;
    }
  }
  return nullptr;
}

Result<VersionPlace> VersionInPath(RegistryCall& call, bool with_deleted) {
  LS_ASSIGN(const std::string name, call.SubjectInPath());
  return call.FindReadableVersion(name, call.request.captures[1], with_deleted);
}

}  // namespace

Result<JsonValue> ListContexts(RegistryCall& call) {
  return Paged(call, JsonValue::Array().Append(JsonValue::String(".")));
}

Result<JsonValue> ListSubjects(RegistryCall& call) {
  JsonValue names = JsonValue::Array();
  for (const Subject* subject : ReadableSubjects(call)) {
    if (IsSelected(call, LatestVersion(*subject, false) == nullptr)) names.Append(JsonValue::String(subject->name));
  }
  return Paged(call, std::move(names));
}

Result<JsonValue> ListVersions(RegistryCall& call) {
  LS_ASSIGN(const std::string name, call.AuthorizedSubject(SubjectRight::kRead));
  LS_ASSIGN(const Subject* subject, call.FindSubject(name, IsSelected(call, true)));
  JsonValue numbers = JsonValue::Array();
  for (const SubjectVersion& version : subject->versions) {
    if (IsSelected(call, version.deleted)) numbers.Append(JsonValue::Int(version.version));
  }
  return Paged(call, std::move(numbers));
}

Result<JsonValue> GetVersion(RegistryCall& call) {
  LS_ASSIGN(const VersionPlace place, VersionInPath(call, call.Flag("deleted")));
  call.text_only = call.request.segments.size() == 5;
  return call.DescribeVersion(place);
}

Result<JsonValue> ListReferrers(RegistryCall& call) {
  LS_ASSIGN(const VersionPlace place, VersionInPath(call, true));
  std::set<std::int32_t> ids;
  for (const Subject* subject : ReadableSubjects(call)) {
    for (const SubjectVersion& version : subject->versions) {
      if (std::ranges::count(version.references, place.version->revision) > 0 && IsSelected(call, version.deleted)) {
        ids.insert(version.id);
      }
    }
  }
  JsonValue array = JsonValue::Array();
  for (const std::int32_t id : ids) array.Append(JsonValue::Int(id));
  return Paged(call, std::move(array));
}

Result<JsonValue> ListSchemas(RegistryCall& call) {
  const bool latest_only = call.Flag("latestOnly");
  std::vector<VersionPlace> places;
  for (const Subject* subject : ReadableSubjects(call)) {
    const SubjectVersion* const latest = LatestVersion(*subject, IsSelected(call, true));
    for (const SubjectVersion& version : subject->versions) {
      if (IsSelected(call, version.deleted) && (!latest_only || &version == latest))
        places.push_back({subject, &version});
    }
  }
  LS_TRY(KeepPage(call, places));
  JsonValue array = JsonValue::Array();
  std::int64_t bytes = 0;
  for (const VersionPlace& place : places) {
    bytes += place.version->bytes + 500;
    if (bytes > kMaxListedSchemaBytes) {
      return call.Refuse(RegistryError::kBadRequest, "the listing exceeds 16 MiB; use offset and limit");
    }
    array.Append(call.DescribeVersion(place));
  }
  return array;
}

Result<JsonValue> GetSchema(RegistryCall& call) {
  const SubjectVersion* const version = FindReadableId(call);
  if (version == nullptr) return call.Refuse(RegistryError::kSchemaNotFound, "Schema not found");
  call.WantText(*version);
  call.text_only = call.request.segments.size() == 4;
  JsonValue json = JsonValue::Object();
  const Subject* const subject = call.state.Find(call.request.Query("subject").value_or(""));
  if (subject == nullptr) return json;
  const auto found =
      std::ranges::find(subject->versions.rbegin(), subject->versions.rend(), version->id, &SubjectVersion::id);
  if (found != subject->versions.rend() && call.MayRead({subject, &*found})) {
    json.Add("subject", JsonValue::String(subject->name)).Add("version", JsonValue::Int(found->version));
  }
  return json;
}

Result<JsonValue> GetSchemaByGuid(RegistryCall& call) {
  LS_ASSIGN(const std::vector<VersionPlace> places, ReadablePlaces(call));
  call.WantText(*places[0].version);
  return JsonValue::Object();
}

Result<JsonValue> ListIdsOfGuid(RegistryCall& call) {
  LS_ASSIGN(const std::vector<VersionPlace> places, ReadablePlaces(call));
  std::set<std::int32_t> ids;
  for (const VersionPlace& place : places) ids.insert(place.version->id);
  JsonValue array = JsonValue::Array();
  for (const std::int32_t id : ids) {
    array.Append(JsonValue::Object().Add("context", JsonValue::String(".")).Add("id", JsonValue::Int(id)));
  }
  return array;
}

Result<JsonValue> ListSubjectsOfSchema(RegistryCall& call) {
  LS_ASSIGN(const std::vector<VersionPlace> places, ReadablePlaces(call));
  JsonValue names = JsonValue::Array();
  for (const VersionPlace& place : places) {
    const bool listed = !names.items.empty() && names.items.back().text == place.subject->name;
    if (!listed && IsSelected(call, place.version->deleted)) names.Append(JsonValue::String(place.subject->name));
  }
  return Paged(call, std::move(names));
}

Result<JsonValue> ListVersionsOfSchema(RegistryCall& call) {
  LS_ASSIGN(const std::vector<VersionPlace> places, ReadablePlaces(call));
  JsonValue array = JsonValue::Array();
  for (const VersionPlace& place : places) {
    if (!IsSelected(call, place.version->deleted)) continue;
    array.Append(JsonValue::Object()
                     .Add("subject", JsonValue::String(place.subject->name))
                     .Add("version", JsonValue::Int(place.version->version)));
  }
  return Paged(call, std::move(array));
}

}  // namespace lakestream::server::registry
