#include "server/registry/registry_call.h"

#include <openssl/evp.h>

#include <algorithm>
#include <utility>

#include "base/invariant.h"
#include "base/parse_number.h"
#include "base/try.h"
#include "codec/base64.h"
#include "codec/utf8.h"
#include "schema/store/subject_names.h"

namespace lakestream::server {
namespace {

constexpr std::size_t kMaxSubjectBytes = 255;
constexpr std::size_t kMaxBodyValues = 10'000;

std::string SettingOf(const RegistryCall& call, std::string_view subject, std::string schema::Subject::* setting,
                      const char* otherwise) {
  for (const schema::Subject* holder : {call.Find(subject, SubjectRight::kReadSettings), call.state.Find("")}) {
    if (holder != nullptr && !(holder->*setting).empty()) return holder->*setting;
  }
  return otherwise;
}

/// `subject` is what there is under `name`.
Result<const schema::Subject*> WithVersions(RegistryCall& call, const std::string& name, const schema::Subject* subject,
                                            bool with_deleted) {
  if (subject != nullptr && LatestVersion(*subject, with_deleted) != nullptr) return subject;
  return call.Refuse(RegistryError::kSubjectNotFound, "Subject '" + name + "' not found.");
}

Result<schema::VersionPlace> FindVersionIn(RegistryCall& call, const std::string& name, const schema::Subject* subject,
                                           std::string_view version, bool with_deleted) {
  const bool latest = version == "latest" || version == "-1";
  const std::int32_t number = latest ? 0 : ParseNumber<std::int32_t>(version).value_or(0);
  if (!latest && number < 1) {
    return call.Refuse(RegistryError::kInvalidVersion, "a version must be from 1 to 2147483647, or \"latest\"");
  }
  LS_TRY(WithVersions(call, name, subject, with_deleted).status());
  const schema::SubjectVersion* const found = latest ? LatestVersion(*subject, with_deleted) : subject->Find(number);
  if (found != nullptr && (with_deleted || !found->deleted)) return schema::VersionPlace{subject, found};
  return call.Refuse(RegistryError::kVersionNotFound, "Version " + std::to_string(number) + " not found.");
}

}  // namespace

Status RegistryCall::Refuse(RegistryError code, std::string_view message) {
  error = code;
  return InvalidArgument(message);
}

bool RegistryCall::MayRead(const schema::VersionPlace& place) {
  if (May(SubjectRight::kRead, place.subject->name)) return true;
  std::set<std::int64_t> seen = {place.version->revision};
  for (std::vector<std::int64_t> pending = {place.version->revision}; !pending.empty();) {
    const std::int64_t revision = pending.back();
    pending.pop_back();
    if (unreadable.contains(revision)) continue;
    for (const std::shared_ptr<const schema::Bucket>& bucket : state.buckets) {
      for (auto [at, end] = bucket->referrers.equal_range(revision); at != end; ++at) {
        const schema::VersionPlace& referrer = at->second;
        if (!seen.insert(referrer.version->revision).second) continue;
        if (May(SubjectRight::kRead, referrer.subject->name)) return true;
        pending.push_back(referrer.version->revision);
      }
    }
  }
  unreadable.merge(seen);
  return false;
}

Status RegistryCall::Authorize(SubjectRight right, std::string_view subject) {
  const bool reads = right == SubjectRight::kRead || right == SubjectRight::kReadSettings;
  if (reads ? MayUseSubject(context, right, subject, topic_exists) : May(right, subject)) return OkStatus();
  const std::string_view topic = schema::TopicOfSubject(subject);
  std::string resource = "the cluster";
  if (!subject.empty())
    resource = topic.empty() ? "the subject " + std::string(subject) : "the topic " + std::string(topic);
  return Refuse(RegistryError::kForbidden, "not authorized for this operation on " + resource);
}

Status RegistryCall::CheckWork() {
  if (!work.exhausted()) return OkStatus();
  work.Suspend();
  return Refuse(RegistryError::kStoreFailed,
                "the request involves too many or too large schemas to finish at once; repeat it to continue, or list "
                "with offset and limit");
}

Task<Result<schema::LoadedPtr>> RegistryCall::Load(const schema::SubjectVersion& version, schema::Detail detail) {
  if (schema::LoadedPtr cached = reader.Cached(version.part); cached != nullptr && cached->detail >= detail) {
    co_return cached;
  }
  Result<schema::LoadedPtr> loaded = co_await reader.Load(context.op(), state, version, detail);
  if (loaded.status().code() != StatusCode::kPreconditionFailed) work.AddParse(loaded);
  if (loaded.ok()) work.MarkFirstParse(version.part, **loaded);
  co_return loaded;
}

Result<std::string> RegistryCall::SubjectInPath() {
  const std::string name = request.captures.empty() ? std::string() : request.captures[0];
  if (!request.captures.empty() && (name.empty() || name.size() > kMaxSubjectBytes || Printable(name) != name)) {
    return Refuse(RegistryError::kInvalidSubject,
                  "a subject must be 1 to 255 bytes of UTF-8 without control characters");
  }
  if (name.starts_with(":.")) return Refuse(RegistryError::kInvalidSubject, "schema contexts are not supported");
  return name;
}

Result<std::string> RegistryCall::AuthorizedSubject(SubjectRight right) {
  LS_ASSIGN(const std::string name, SubjectInPath());
  LS_TRY(Authorize(right, name));
  return name;
}

bool RegistryCall::Flag(std::string_view name) const {
  return std::ranges::equal(request.Query(name).value_or(""), std::string_view("true"), {},
                            [](char c) { return static_cast<char>(c | 0x20); });
}

Result<JsonFields> RegistryCall::Body() {
  std::size_t values = kMaxBodyValues;
  Result<JsonValue> json = schema::ParseBoundedJson(request.body, "request", &values);
  if (!json.ok()) return Refuse(RegistryError::kBadRequest, json.status().message());
  if (json->kind != JsonValue::Kind::kObject)
    return Refuse(RegistryError::kBadRequest, "the body must be a JSON object");
  return JsonFields(*std::move(json), "request", "");
}

const schema::Subject* RegistryCall::Find(std::string_view name, SubjectRight right) const {
  return IsOfHiddenTopic(context, right, name, topic_exists) ? nullptr : state.Find(name);
}

Result<const schema::Subject*> RegistryCall::FindSubject(const std::string& name, bool with_deleted) {
  return WithVersions(*this, name, Find(name, SubjectRight::kRead), with_deleted);
}

Result<schema::VersionPlace> RegistryCall::FindVersion(const std::string& name, std::string_view version,
                                                       bool with_deleted) {
  return FindVersionIn(*this, name, Find(name, SubjectRight::kRead), version, with_deleted);
}

Result<schema::VersionPlace> RegistryCall::FindReadableVersion(const std::string& name, std::string_view version,
                                                               bool with_deleted) {
  Result<schema::VersionPlace> place = FindVersionIn(*this, name, state.Find(name), version, with_deleted);
  if (place.ok() && MayRead(*place)) return place;
  LS_TRY(Authorize(SubjectRight::kRead, name));
  return FindVersion(name, version, with_deleted);
}

schema::Subject RegistryCall::CopySubject(const std::string& name) const {
  const schema::Subject* const found = state.Find(name);
  schema::Subject copy = found == nullptr ? schema::Subject() : *found;
  copy.name = name;
  return copy;
}

std::string RegistryCall::CompatibilityOf(std::string_view subject) const {
  return SettingOf(*this, subject, &schema::Subject::compatibility, "BACKWARD");
}

std::string RegistryCall::ModeOf(std::string_view subject) const {
  if (imports) return "IMPORT";
  const std::string global = SettingOf(*this, "", &schema::Subject::mode, "READWRITE");
  return global == "READONLY_OVERRIDE" ? global : SettingOf(*this, subject, &schema::Subject::mode, "READWRITE");
}

bool RegistryCall::Normalizes(std::string_view subject) const {
  for (const schema::Subject* holder : {Find(subject, SubjectRight::kReadSettings), state.Find("")}) {
    if (holder != nullptr && holder->normalize) return *holder->normalize;
  }
  return false;
}

Status RegistryCall::CheckWritable(std::string_view subject) {
  if (!ModeOf(subject).starts_with("READONLY")) return OkStatus();
  return Refuse(RegistryError::kNotPermitted,
                subject.empty() ? "the registry is in read-only mode" : "the subject is in read-only mode");
}

JsonValue RegistryCall::DescribeVersion(const schema::VersionPlace& place) {
  WantText(*place.version);
  JsonValue json = JsonValue::Object();
  json.Add("subject", JsonValue::String(place.subject->name))
      .Add("version", JsonValue::Int(place.version->version))
      .Add("id", JsonValue::Int(place.version->id));
  if (place.version->deleted) json.Add("deleted", JsonValue::Bool(true));
  return json;
}

const schema::SubjectVersion* LatestVersion(const schema::Subject& subject, bool with_deleted) {
  for (auto version = subject.versions.rbegin(); version != subject.versions.rend(); ++version) {
    if (with_deleted || !version->deleted) return &*version;
  }
  return nullptr;
}

std::string Sha256Text(std::string_view bytes) {
  std::uint8_t digest[32];
  LS_INVARIANT(EVP_Digest(bytes.data(), bytes.size(), digest, nullptr, EVP_sha256(), nullptr) == 1, "SHA-256 works");
  return Base64Encode(digest);
}

}  // namespace lakestream::server
