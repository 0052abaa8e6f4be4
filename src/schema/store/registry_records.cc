#include "schema/store/registry_records.h"

#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <limits>
#include <tuple>
#include <utility>

#include "base/parse_number.h"
#include "base/try.h"
#include "codec/base64.h"
#include "codec/crc32c.h"
#include "schema/store/record_scanner.h"

namespace lakestream::schema {
namespace {

constexpr std::int64_t kRegistryFormat = 1;
constexpr std::size_t kGuidTextBytes = 36;
constexpr std::int64_t kMaxInt32 = std::numeric_limits<std::int32_t>::max();

template <class Strings>
JsonValue StringsToJson(const Strings& strings) {
  JsonValue array = JsonValue::Array();
  for (const std::string& text : strings) array.Append(JsonValue::String(text));
  return array;
}

Result<std::vector<std::string>> TakeStrings(JsonFields& fields, std::string_view name) {
  LS_ASSIGN(std::vector<JsonValue> items, fields.TakeArray(name));
  std::vector<std::string> strings;
  for (JsonValue& item : items) {
    if (item.kind != JsonValue::Kind::kString) return fields.Fail("an item is not a string", name);
    strings.push_back(std::move(item.text));
  }
  return strings;
}

Status TakeTextOrEmpty(JsonFields& fields, std::string_view name, std::string* text) {
  LS_ASSIGN(std::optional<std::string> value, fields.TakeOptionalString(name));
  *text = std::move(value).value_or("");
  return OkStatus();
}

JsonValue VersionToJson(const SubjectVersion& version) {
  JsonValue json = JsonValue::Object();
  json.Add("version", JsonValue::Int(version.version))
      .Add("id", JsonValue::Int(version.id))
      .Add("revision", JsonValue::Int(version.revision))
      .Add("part", JsonValue::String(version.part))
      .Add("digest", JsonValue::String(version.digest))
      .Add("bytes", JsonValue::Int(version.bytes))
      .Add("owner", JsonValue::String(version.owner));
  if (!version.family.empty()) json.Add("family", JsonValue::String(version.family));
  if (version.deleted) json.Add("deleted", JsonValue::Bool(true));
  JsonValue references = JsonValue::Array();
  for (const std::int64_t revision : version.references) references.Append(JsonValue::Int(revision));
  if (!version.references.empty()) json.Add("references", std::move(references));
  return json;
}

Result<SubjectVersion> TakeVersion(JsonFields fields, std::int64_t previous) {
  SubjectVersion version;
  LS_ASSIGN(const std::int64_t number, fields.TakeInt("version", previous + 1, kMaxInt32));
  LS_ASSIGN(const std::int64_t id, fields.TakeInt("id", 0, kMaxInt32));
  version.version = static_cast<std::int32_t>(number);
  version.id = static_cast<std::int32_t>(id);
  LS_ASSIGN(version.revision, fields.TakeInt("revision", 1));
  LS_ASSIGN(version.part, fields.TakeString("part"));
  LS_ASSIGN(version.digest, fields.TakeString("digest"));
  LS_TRY(TakeTextOrEmpty(fields, "family", &version.family));
  LS_ASSIGN(version.bytes, fields.TakeInt("bytes", 0, kMaxInt32));
  LS_ASSIGN(version.owner, fields.TakeString("owner"));
  LS_ASSIGN(version.deleted, fields.TakeOptionalBool("deleted", false));
  LS_ASSIGN(const std::vector<JsonValue> references, fields.TakeArray("references"));
  for (const JsonValue& reference : references) {
    if (reference.kind != JsonValue::Kind::kInt) return fields.Fail("an item is not an integer", "references");
    version.references.push_back(reference.integer);
  }
  return version;
}

}  // namespace

Guid SubjectVersion::guid() const {
  if (part.size() > kGuidTextBytes) {
    if (const auto stored = ParseGuid(std::string_view(part).substr(part.size() - kGuidTextBytes))) return *stored;
  }
  Guid derived = {};
  const Result<std::string> hash = Base64Decode(std::string_view(digest).substr(0, 16));
  if (hash.ok()) std::ranges::copy(*hash, derived.begin());
  for (std::size_t i = 0; i < 4; ++i) derived[15 - i] = static_cast<std::uint8_t>(id >> (8 * i));
  return derived;
}

const SubjectVersion* Subject::Find(std::int32_t version) const {
  const auto found = std::ranges::lower_bound(versions, version, {}, &SubjectVersion::version);
  return found != versions.end() && found->version == version ? &*found : nullptr;
}

Bucket::Bucket(SubjectMap all) : subjects(std::move(all)) {
  for (const auto& [name, subject] : subjects) {
    for (const SubjectVersion& version : subject.versions) {
      const VersionPlace place{&subject, &version};
      by_id.emplace(version.id, place);
      by_guid.emplace(version.guid(), place);
      for (const std::int64_t revision : version.references) referrers.emplace(revision, place);
    }
  }
}

const Subject* RegistryState::Find(std::string_view subject) const {
  const SubjectMap& subjects = buckets[BucketOf(subject)]->subjects;
  const auto found = subjects.find(subject);
  return found == subjects.end() ? nullptr : &found->second;
}

std::vector<VersionPlace> RegistryState::FindId(std::int32_t id) const {
  std::vector<VersionPlace> places;
  for (const std::shared_ptr<const Bucket>& bucket : buckets) {
    for (auto [at, end] = bucket->by_id.equal_range(id); at != end; ++at) places.push_back(at->second);
  }
  std::ranges::sort(places, [](const VersionPlace& a, const VersionPlace& b) {
    return std::tie(a.subject->name, a.version->version) < std::tie(b.subject->name, b.version->version);
  });
  return places;
}

std::vector<VersionPlace> RegistryState::FindGuid(const Guid& guid) const {
  std::vector<VersionPlace> places;
  for (const std::shared_ptr<const Bucket>& bucket : buckets) {
    for (auto [at, end] = bucket->by_guid.equal_range(guid); at != end; ++at) places.push_back(at->second);
  }
  std::ranges::sort(places, {}, [](const VersionPlace& place) { return place.version->revision; });
  return places;
}

std::size_t BucketOf(std::string_view subject) { return Crc32c(AsBytes(subject)) % kRegistryBuckets; }

std::string PartName(std::int64_t revision, std::uint64_t nonce) {
  char name[48];
  std::snprintf(name, sizeof(name), "%012" PRId64 "-%016" PRIx64, revision, nonce);
  return name;
}

std::string TextPartName(std::int64_t revision, std::uint64_t nonce, const Guid& guid) {
  return PartName(revision, nonce) + "-" + GuidText(guid);
}

std::string GuidText(const Guid& guid) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string text;
  for (std::size_t i = 0; i < guid.size(); ++i) {
    if (i == 4 || i == 6 || i == 8 || i == 10) text += '-';
    text += kDigits[guid[i] >> 4];
    text += kDigits[guid[i] & 15];
  }
  return text;
}

std::optional<Guid> ParseGuid(std::string_view text) {
  Guid guid = {};
  for (std::uint8_t& byte : guid) {
    if (text.starts_with('-')) text.remove_prefix(1);
    const auto parsed = LeadingHex<std::uint8_t>(text);
    if (!parsed) return std::nullopt;
    byte = *parsed;
    text.remove_prefix(2);
  }
  return text.empty() ? std::optional(guid) : std::nullopt;
}

std::string PartKey(std::string_view name) { return std::string(kRegistryPartPrefix).append(name); }

std::string EncodeRegistryHead(const RegistryHead& head) {
  JsonValue json = JsonValue::Object();
  json.Add("version", JsonValue::Int(kRegistryFormat))
      .Add("revision", JsonValue::Int(head.revision))
      .Add("next_id", JsonValue::Int(head.next_id));
  JsonValue buckets = JsonValue::Object();
  for (std::size_t i = 0; i < kRegistryBuckets; ++i) {
    if (!head.buckets[i].empty()) buckets.Add(std::to_string(i), JsonValue::String(head.buckets[i]));
  }
  return DumpJson(json.Add("buckets", std::move(buckets)).Add("recent", StringsToJson(head.recent)));
}

Result<RegistryHead> DecodeRegistryHead(std::string_view value) {
  LS_ASSIGN(JsonFields fields, JsonFields::Parse(value, kRegistryHeadKey));
  LS_ASSIGN(const std::int64_t format, fields.TakeInt("version", 1));
  if (format > kRegistryFormat) return Unimplemented("the schema registry was written by a newer release");
  RegistryHead head;
  LS_ASSIGN(head.revision, fields.TakeInt("revision", 1, std::int64_t{1} << 62));
  LS_ASSIGN(head.next_id, fields.TakeInt("next_id", 1, kMaxInt32 + 1));
  LS_ASSIGN(JsonFields buckets, fields.TakeObject("buckets"));
  for (std::size_t i = 0; i < kRegistryBuckets; ++i)
    LS_TRY(TakeTextOrEmpty(buckets, std::to_string(i), &head.buckets[i]));
  if (!buckets.TakeRest().empty()) return fields.Fail("unknown bucket", "buckets");
  LS_ASSIGN(head.recent, TakeStrings(fields, "recent"));
  return head;
}

std::string EncodeBucket(const SubjectMap& subjects) {
  JsonValue array = JsonValue::Array();
  for (const auto& [name, subject] : subjects) {
    JsonValue json = JsonValue::Object();
    json.Add("name", JsonValue::String(name));
    if (!subject.compatibility.empty()) json.Add("compatibility", JsonValue::String(subject.compatibility));
    if (!subject.mode.empty()) json.Add("mode", JsonValue::String(subject.mode));
    if (subject.normalize) json.Add("normalize", JsonValue::Bool(*subject.normalize));
    if (!subject.owner.empty()) json.Add("owner", JsonValue::String(subject.owner));
    JsonValue versions = JsonValue::Array();
    for (const SubjectVersion& version : subject.versions) versions.Append(VersionToJson(version));
    array.Append(std::move(json.Add("versions", std::move(versions))));
  }
  return DumpJson(JsonValue::Object().Add("subjects", std::move(array)));
}

Result<SubjectMap> DecodeBucket(std::string_view value, std::string_view key) {
  if (std::optional<SubjectMap> scanned = ScanBucket(value)) return *std::move(scanned);
  LS_ASSIGN(JsonFields bucket, JsonFields::Parse(value, key));
  LS_ASSIGN(std::vector<JsonValue> items, bucket.TakeArray("subjects"));
  SubjectMap subjects;
  for (JsonValue& item : items) {
    JsonFields fields(std::move(item), key, "subjects.");
    LS_ASSIGN(const std::string name, fields.TakeString("name"));
    if (subjects.contains(name)) return fields.Fail("duplicate subject", "name");
    Subject& subject = subjects[name];
    subject.name = name;
    LS_TRY(TakeTextOrEmpty(fields, "compatibility", &subject.compatibility));
    LS_TRY(TakeTextOrEmpty(fields, "mode", &subject.mode));
    if (const std::optional<JsonValue> normalize = fields.Take("normalize")) subject.normalize = normalize->boolean;
    LS_TRY(TakeTextOrEmpty(fields, "owner", &subject.owner));
    LS_ASSIGN(std::vector<JsonValue> versions, fields.TakeArray("versions"));
    for (JsonValue& json : versions) {
      const std::int64_t previous = subject.versions.empty() ? 0 : subject.versions.back().version;
      LS_ASSIGN(SubjectVersion version, TakeVersion(JsonFields(std::move(json), key, "subjects.versions."), previous));
      subject.versions.push_back(std::move(version));
    }
  }
  return subjects;
}

JsonValue SchemaTextToJson(const SchemaText& schema) {
  JsonValue json = JsonValue::Object();
  // Clients take an absent type for Avro, and old ones reject the member.
  if (schema.language != Language::kAvro) json.Add("schemaType", JsonValue::String(LanguageName(schema.language)));
  JsonValue references = JsonValue::Array();
  for (const Reference& reference : schema.references) {
    references.Append(JsonValue::Object()
                          .Add("name", JsonValue::String(reference.name))
                          .Add("subject", JsonValue::String(reference.subject))
                          .Add("version", JsonValue::Int(reference.version)));
  }
  if (!schema.references.empty()) json.Add("references", std::move(references));
  if (schema.metadata.kind != JsonValue::Kind::kNull) json.Add("metadata", schema.metadata);
  json.Add("schema", JsonValue::String(schema.text));
  return json;
}

Result<SchemaText> TakeSchemaText(JsonFields& fields) {
  SchemaText schema;
  LS_ASSIGN(const std::optional<std::string> type, fields.TakeOptionalString("schemaType"));
  const std::optional<Language> language = type && !type->empty() ? FindLanguage(*type) : Language::kAvro;
  if (!language) return fields.Fail("the schema type must be AVRO, PROTOBUF or JSON", "schemaType");
  schema.language = *language;
  LS_ASSIGN(schema.text, fields.TakeString("schema"));
  schema.metadata = fields.Take("metadata").value_or(JsonValue());
  LS_ASSIGN(std::vector<JsonValue> references, fields.TakeArray("references"));
  for (JsonValue& item : references) {
    JsonFields members(std::move(item), fields.object(), "references.");
    Reference& reference = schema.references.emplace_back();
    LS_ASSIGN(reference.name, members.TakeString("name"));
    LS_ASSIGN(reference.subject, members.TakeString("subject"));
    LS_ASSIGN(const std::int64_t version, members.TakeInt("version", -1, kMaxInt32));
    reference.version = static_cast<std::int32_t>(version);
  }
  return schema;
}

}  // namespace lakestream::schema
