#include <algorithm>
#include <span>
#include <utility>

#include "base/try.h"
#include "server/registry/registry_apis.h"

namespace lakestream::server::registry {
namespace {

constexpr std::string_view kLevels[] = {"NONE",    "BACKWARD",           "BACKWARD_TRANSITIVE", "FULL",
                                        "FORWARD", "FORWARD_TRANSITIVE", "FULL_TRANSITIVE"};
constexpr std::string_view kModes[] = {"READWRITE", "READONLY", "READONLY_OVERRIDE", "IMPORT"};

struct Setting {
  std::string schema::Subject::* stored;
  std::string (RegistryCall::*effective)(std::string_view) const;
  std::string_view request_member;
  std::string_view response_member;
  std::span<const std::string_view> values;
  RegistryError unset;
  RegistryError invalid;
};

constexpr Setting kCompatibilitySetting{&schema::Subject::compatibility,
                                        &RegistryCall::CompatibilityOf,
                                        "compatibility",
                                        "compatibilityLevel",
                                        kLevels,
                                        RegistryError::kNoCompatibility,
                                        RegistryError::kInvalidCompatibility};
constexpr Setting kModeSetting{&schema::Subject::mode, &RegistryCall::ModeOf,      "mode", "mode", kModes,
                               RegistryError::kNoMode, RegistryError::kInvalidMode};

bool IsSet(const RegistryCall& call, const Setting& setting, const std::string& name) {
  const schema::Subject* const subject = call.Find(name, SubjectRight::kReadSettings);
  if (subject == nullptr) return name.empty();
  return name.empty() || !(subject->*setting.stored).empty() ||
         (&setting == &kCompatibilitySetting && subject->normalize);
}

JsonValue SettingJson(std::string_view member, std::string_view value) {
  return JsonValue::Object().Add(member, JsonValue::String(value));
}

/// The value in effect, and for the configuration also `normalize` if it is set.
JsonValue DescribeSetting(const RegistryCall& call, const Setting& setting, const std::string& name) {
  JsonValue json = SettingJson(setting.response_member, (call.*setting.effective)(name));
  const schema::Subject* const subject = call.Find(name, SubjectRight::kReadSettings);
  if (&setting == &kCompatibilitySetting && ((subject != nullptr && subject->normalize) || call.Normalizes(name))) {
    json.Add("normalize", JsonValue::Bool(call.Normalizes(name)));
  }
  return json;
}

Result<JsonValue> GetSetting(RegistryCall& call, const Setting& setting) {
  LS_ASSIGN(const std::string name, call.AuthorizedSubject(SubjectRight::kReadSettings));
  if (!IsSet(call, setting, name) && !call.Flag("defaultToGlobal")) {
    return call.Refuse(setting.unset, "the subject has no " + std::string(setting.request_member) + " of its own");
  }
  return DescribeSetting(call, setting, name);
}

/// What a request changes. An empty value stays as it is.
struct SettingUpdate {
  std::string value;
  std::optional<bool> normalize;
};

Result<SettingUpdate> RequestedUpdate(RegistryCall& call, const Setting& setting) {
  LS_ASSIGN(JsonFields body, call.Body());
  const JsonValue given = body.Take(setting.request_member).value_or(JsonValue());
  SettingUpdate update{given.text, std::nullopt};
  for (const JsonMember& other : body.TakeRest()) {
    if (other.name == "normalize" && other.value.kind == JsonValue::Kind::kBool) {
      if (&setting == &kCompatibilitySetting) update.normalize = other.value.boolean;
    } else if (other.value != JsonValue() && other.value != JsonValue::Bool(false)) {
      return call.Refuse(setting.invalid, "unsupported setting: " + other.name.substr(0, 100));
    }
  }
  if (update.normalize && given.kind == JsonValue::Kind::kNull) return update;
  for (char& c : update.value) c = c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
  if (std::ranges::find(setting.values, update.value) != setting.values.end()) return update;
  std::string message = std::string(setting.request_member) + " must be one of";
  for (const std::string_view allowed : setting.values) message.append(" ").append(allowed);
  return call.Refuse(setting.invalid, message);
}

/// Without an update, removes the setting. Also writes an unchanged value, which stops an earlier change whose outcome
/// is unknown.
Status StoreSetting(RegistryCall& call, const Setting& setting, const std::string& name,
                    const std::optional<SettingUpdate>& update) {
  schema::RegistryChange change;
  change.subject = call.CopySubject(name);
  schema::Subject& subject = change.subject;
  if (update) {
    if (!update->value.empty()) subject.*setting.stored = update->value;
    if (update->normalize) subject.normalize = update->normalize;
    subject.owner = OwnerOf(call);
  } else {
    (subject.*setting.stored).clear();
    if (&setting == &kCompatibilitySetting) subject.normalize.reset();
    if (!subject.has_settings()) subject.owner.clear();
  }
  return ProposeChange(call, std::move(change));
}

Result<JsonValue> DeleteSetting(RegistryCall& call, const Setting& setting) {
  LS_ASSIGN(const std::string name, call.AuthorizedSubject(SubjectRight::kAlterSettings));
  if (!IsSet(call, setting, name))
    return call.Refuse(RegistryError::kSubjectNotFound, "Subject '" + name + "' not found.");
  if (&setting != &kModeSetting) LS_TRY(call.CheckWritable(name));
  LS_TRY(StoreSetting(call, setting, name, std::nullopt));
  return DescribeSetting(call, setting, name);
}

/// Whether the subject has a version; for the empty name, whether any has.
bool HasLiveVersions(const schema::RegistryState& state, const std::string& name) {
  for (const std::shared_ptr<const schema::Bucket>& bucket : state.buckets) {
    for (const auto& [id, place] : bucket->by_id) {
      if (!place.version->deleted && (name.empty() || place.subject->name == name)) return true;
    }
  }
  return false;
}

}  // namespace

Result<JsonValue> GetConfig(RegistryCall& call) { return GetSetting(call, kCompatibilitySetting); }
Result<JsonValue> GetMode(RegistryCall& call) { return GetSetting(call, kModeSetting); }
Result<JsonValue> DeleteConfig(RegistryCall& call) { return DeleteSetting(call, kCompatibilitySetting); }
Result<JsonValue> DeleteMode(RegistryCall& call) { return DeleteSetting(call, kModeSetting); }

Result<JsonValue> PutConfig(RegistryCall& call) {
  LS_ASSIGN(const std::string name, call.AuthorizedSubject(SubjectRight::kAlterSettings));
  LS_ASSIGN(const SettingUpdate update, RequestedUpdate(call, kCompatibilitySetting));
  LS_TRY(call.CheckWritable(name));
  LS_TRY(StoreSetting(call, kCompatibilitySetting, name, update));
  JsonValue json = update.value.empty() ? JsonValue::Object() : SettingJson("compatibility", update.value);
  if (update.normalize) json.Add("normalize", JsonValue::Bool(*update.normalize));
  return json;
}

Result<JsonValue> PutMode(RegistryCall& call) {
  LS_ASSIGN(const std::string name, call.AuthorizedSubject(SubjectRight::kAlterSettings));
  LS_ASSIGN(const SettingUpdate update, RequestedUpdate(call, kModeSetting));
  const std::string& mode = update.value;
  if (mode == "IMPORT" && call.ModeOf(name) != mode && !call.Flag("force") && HasLiveVersions(call.state, name)) {
    return call.Refuse(RegistryError::kNotPermitted, "there are schemas already; set force=true to import beside them");
  }
  LS_TRY(StoreSetting(call, kModeSetting, name, update));
  return SettingJson("mode", mode);
}

}  // namespace lakestream::server::registry
