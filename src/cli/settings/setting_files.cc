#include "cli/settings/setting_files.h"

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "base/try.h"
#include "base/words.h"
#include "cli/settings/java_properties.h"
#include "codec/byte_order_mark.h"
#include "model/config_value.h"
#include "server/core/kafka_settings.h"
#include "server/core/refusals.h"
#include "server/core/settings_table.h"

namespace lakestream {
namespace {

constexpr std::size_t kMaxSettingFileBytes = 1 << 20;

/// The Java class of each provider, by its name in placeholders.
std::map<std::string, std::string> ConfigProviders(const std::map<std::string, std::string>& settings) {
  std::map<std::string, std::string> classes = {
      {"env", ".EnvVarConfigProvider"}, {"file", ".FileConfigProvider"}, {"dir", ".DirectoryConfigProvider"}};
  const auto names = settings.find("config.providers");
  for (const std::string& name : model::SplitList(names == settings.end() ? "" : names->second)) {
    classes.emplace(name, "");
    // A variable gives the name in lower case.
    for (const std::string& spelling : {Lowercase(name), name}) {
      const auto given = settings.find("config.providers." + spelling + ".class");
      if (given != settings.end()) classes[name] = Trimmed(given->second);
    }
  }
  return classes;
}

/// `reference` is KEY or PATH:KEY.
Result<std::string> Provide(const std::string& provider_class, const std::string& reference) {
  const std::size_t colon = reference.find(':');
  const std::string path = colon == std::string::npos ? "" : reference.substr(0, colon);
  const std::string key = reference.substr(colon + 1);
  if (provider_class.ends_with(".EnvVarConfigProvider")) {
    if (const char* const value = std::getenv(key.c_str())) return WithoutByteOrderMark(value);
    return NotFound("the variable is not set").With("variable", key);
  }
  if (provider_class.ends_with(".DirectoryConfigProvider")) return ReadSettingFile(path + "/" + key);
  if (!provider_class.ends_with(".FileConfigProvider")) {
    return InvalidArgument("only Kafka's providers for variables, files and directories are supported");
  }
  LS_ASSIGN(const auto properties, LoadJavaProperties(path));
  if (!properties.contains(key)) return NotFound("the file lacks the key").With("file", path).With("key", key);
  return properties.at(key);
}

/// As in Kafka, what a provider returns is not resolved again, and text that names no provider stays.
Status ResolveValue(const std::map<std::string, std::string>& providers, std::string& value) {
  for (std::size_t at = 0; (at = value.find("${", at)) != std::string::npos;) {
    const std::size_t colon = value.find(':', at);
    const std::size_t end = value.find('}', at);
    if (end == std::string::npos) break;
    const auto provider = colon < end ? providers.find(value.substr(at + 2, colon - at - 2)) : providers.end();
    if (provider == providers.end()) {
      at += 2;
      continue;
    }
    LS_ASSIGN(const std::string provided, Provide(provider->second, value.substr(colon + 1, end - colon - 1)));
    value.replace(at, end + 1 - at, provided);
    at += provided.size();
  }
  return OkStatus();
}

}  // namespace

Result<std::string> ReadSettingFile(const std::string& path) {
  std::error_code error;
  if (!std::filesystem::exists(path, error) && !error) return NotFound("file not found").With("file", path);
  std::ifstream file(path, std::ios::binary);
  std::string text(kMaxSettingFileBytes + 1, '\0');
  text.resize(static_cast<std::size_t>(file.read(text.data(), std::ssize(text)).gcount()));
  if (!file.is_open() || file.bad()) return Unavailable("cannot read the file").With("file", path);
  if (text.size() > kMaxSettingFileBytes) return InvalidArgument("the file exceeds 1 MiB").With("file", path);
  if (HasUtf16Mark(text)) return InvalidArgument("the file must be UTF-8 text, not UTF-16").With("file", path);
  return WithoutByteOrderMark(text);
}

Result<std::map<std::string, std::string>> LoadJavaProperties(const std::string& path) {
  LS_ASSIGN(const std::string text, ReadSettingFile(path));
  Result<std::map<std::string, std::string>> properties = ParseJavaProperties(text);
  if (!properties.ok()) return properties.status().With("file", path);
  return properties;
}

Status ResolvePlaceholders(std::map<std::string, std::string>& settings) {
  const std::map<std::string, std::string> providers = ConfigProviders(settings);
  Status refusals;
  for (auto setting = settings.begin(); setting != settings.end();) {
    const Status resolved = ResolveValue(providers, setting->second);
    const std::optional<server::KafkaSetting> kafka = server::JudgeKafkaSetting(setting->first, setting->second);
    if (resolved.ok() || (kafka && !kafka->refused && server::FindSetting(setting->first) == nullptr)) {
      ++setting;
      continue;
    }
    server::AddRefusal(refusals, InvalidArgument("cannot resolve a placeholder in the setting " + setting->first +
                                                 ": " + std::string(resolved.message())));
    setting = settings.erase(setting);
  }
  return refusals;
}

}  // namespace lakestream
