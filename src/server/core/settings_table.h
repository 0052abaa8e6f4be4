#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "lakestream/status.h"
#include "model/config_value.h"

namespace lakestream::server {

/// A row of the table of gateway settings, which drives parsing, DescribeConfigs and docs/reference/configuration.md.
struct SettingDefinition {
  std::string_view name;  ///< Kafka's, where Kafka has the setting
  model::ConfigSyntax syntax;
  std::int64_t default_number = 0;     ///< of an integer
  std::string_view default_text = {};  ///< of the other types
  std::string_view description = {};   ///< empty if the setting has no effect
  std::string_view section = {};       ///< its heading in the manual
  /// Describes a default that its reader computes and passes to Settings.
  std::string_view computed_default = {};
  bool dynamic = false;       ///< AlterConfigs can change it, so it must be read anew for each use
  bool per_listener = false;  ///< `listener.name.LISTENER.NAME` overrides it
  /// A further check of the value. Its error starts with "must".
  Status (*check)(std::string_view value) = nullptr;

  std::string DefaultValue() const;
  /// Errors: invalid_argument, with a message that starts with "must".
  Result<std::string> Normalize(std::string_view value) const;
};

/// Another name that Kafka has for an integer setting. It applies if neither the setting nor an earlier alias is given.
struct SettingAlias {
  std::string_view name;
  std::string_view setting;
  std::int64_t factor = 1;  ///< converts to the setting's unit
};

/// In the order of the manual. It includes the defaults of topic configs.
const std::vector<SettingDefinition>& AllSettings();
std::span<const SettingAlias> AllSettingAliases();
/// Each returns null for an unknown name.
const SettingDefinition* FindSetting(std::string_view name);
const SettingAlias* FindSettingAlias(std::string_view name);

}  // namespace lakestream::server
