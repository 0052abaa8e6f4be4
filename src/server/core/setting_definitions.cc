#include <algorithm>
#include <cctype>

#include "base/bucket_service.h"
#include "base/try.h"
#include "model/topic_config_table.h"
#include "server/core/setting_rows.h"
#include "server/core/settings_table.h"

namespace lakestream::server {
namespace setting_rows {

Status CheckZone(std::string_view zone) {
  const auto visible = [](unsigned char c) { return std::isgraph(c) != 0; };
  if (zone.size() <= 255 && std::ranges::all_of(zone, visible)) return OkStatus();
  return InvalidArgument("must be at most 255 visible ASCII characters");
}

Status CheckPrincipals(std::string_view list) {
  for (const std::string& user : model::SplitList(list, ';')) {
    if (!user.empty() && !user.starts_with("User:")) return InvalidArgument("must have the form User:NAME;User:NAME");
  }
  return OkStatus();
}

Status CheckMechanisms(std::string_view list) {
  std::string words(list);
  std::ranges::replace(words, ' ', ',');
  std::vector<std::string> names = model::SplitList(words);
  std::erase(names, "");
  const auto known = [](const std::string& name) {
    return name == "PLAIN" || name == "SCRAM-SHA-256" || name == "SCRAM-SHA-512" || name == "OAUTHBEARER";
  };
  if (!names.empty() && std::ranges::all_of(names, known)) return OkStatus();
  return InvalidArgument("must list one or more of PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER");
}

Status CheckTableRoot(std::string_view root) {
  if (root.empty() || root.starts_with('/') || root.starts_with("file:///") || IsBucketUrl(root)) {
    return OkStatus();
  }
  return InvalidArgument("must be an absolute path or an s3://, az:// or gs:// URL");
}

Status CheckCatalogUrl(std::string_view url) {
  const bool http = url.starts_with("http://") || url.starts_with("https://");
  if (url.empty() || (http && url.find_first_of("@?#") == std::string_view::npos)) return OkStatus();
  return InvalidArgument("must be an http:// or https:// URL without a user, a query or a fragment");
}

}  // namespace setting_rows

namespace {

std::vector<SettingDefinition> CollectSettings() {
  std::vector<SettingDefinition> settings;
  std::string_view section;
  for (const SettingDefinition& row : setting_rows::kRows) {
    if (row.name.empty()) {
      section = row.section;
    } else {
      settings.emplace_back(row).section = section;
    }
  }
  for (const model::TopicConfigDefinition& config : model::AllTopicConfigs()) {
    if (config.broker_name.empty()) continue;
    settings.push_back({.name = config.broker_name,
                        .syntax = config.syntax,
                        .default_number = model::ConfigInteger(config.default_value),
                        .default_text = config.default_value,
                        .description = config.description,
                        .dynamic = true});
  }
  return settings;
}

}  // namespace

std::string SettingDefinition::DefaultValue() const {
  return syntax.integer() ? std::to_string(default_number) : std::string(default_text);
}

Result<std::string> SettingDefinition::Normalize(std::string_view value) const {
  LS_ASSIGN(std::string normal, model::NormalizeConfig(syntax, value));
  if (check != nullptr) LS_TRY(check(normal));
  return normal;
}

const std::vector<SettingDefinition>& AllSettings() {
  static const std::vector<SettingDefinition> settings = CollectSettings();
  return settings;
}

std::span<const SettingAlias> AllSettingAliases() { return setting_rows::kAliases; }

const SettingDefinition* FindSetting(std::string_view name) {
  const auto found = std::ranges::find(AllSettings(), name, &SettingDefinition::name);
  return found == AllSettings().end() ? nullptr : &*found;
}

const SettingAlias* FindSettingAlias(std::string_view name) {
  const auto* const found = std::ranges::find(setting_rows::kAliases, name, &SettingAlias::name);
  return found == setting_rows::kAliases.end() ? nullptr : found;
}

}  // namespace lakestream::server
