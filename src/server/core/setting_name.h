#pragma once

#include <cstdint>
#include <string_view>

#include "server/core/setting_rows.h"

namespace lakestream::server {

enum class SettingKind : std::uint8_t { kBool, kInteger, kText };

/// Not constexpr, so that the compiler rejects a call with an error that shows this name.
void NoSettingHasThisNameAndType();

/// The name of a setting, made from a constant. It compiles only if setting_rows.h has such a setting of this kind.
template <SettingKind kKind>
class SettingName {
 public:
  consteval SettingName(const char* name) : name_(name) {
    for (const SettingDefinition& row : setting_rows::kRows) {
      if (!row.name.empty() && row.name == name_ && KindOf(row.syntax.type) == kKind) return;
    }
    NoSettingHasThisNameAndType();
  }

  std::string_view text() const { return name_; }

 private:
  static constexpr SettingKind KindOf(model::ConfigType type) {
    if (type == model::ConfigType::kBool) return SettingKind::kBool;
    const bool integer = type == model::ConfigType::kInt || type == model::ConfigType::kLong;
    return integer ? SettingKind::kInteger : SettingKind::kText;
  }

  std::string_view name_;
};

using BoolSetting = SettingName<SettingKind::kBool>;
using IntSetting = SettingName<SettingKind::kInteger>;
using TextSetting = SettingName<SettingKind::kText>;

}  // namespace lakestream::server
