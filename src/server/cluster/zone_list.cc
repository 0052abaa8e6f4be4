#include "server/cluster/zone_list.h"

#include <algorithm>
#include <cctype>
#include <cstddef>
#include <utility>

#include "base/try.h"
#include "meta/record_update.h"

namespace lakestream::server {
namespace {

constexpr std::string_view kZoneListKey = "/lakestream/gateway/zones";
constexpr std::string_view kClientZoneTag = "lakestream_az=";

}  // namespace

std::vector<std::string> DecodeZoneList(std::string_view text) {
  std::vector<std::string> list;
  while (!text.empty() && list.size() < kMaxZones) {
    list.emplace_back(text.substr(0, text.find('\n')));
    text.remove_prefix(std::min(list.back().size() + 1, text.size()));
  }
  return list;
}

Task<Result<std::vector<std::string>>> RegisterZones(Runtime& runtime, MetadataStore& metadata, OpContext context,
                                                     std::vector<std::string> names) {
  std::vector<std::string> list;
  const RecordEdit add = [&list, &names](std::string_view current) -> Result<std::string> {
    list = DecodeZoneList(current);
    for (const std::string& name : names) {
      if (FindZone(list, name) == 0 && list.size() < kMaxZones) list.push_back(name);
    }
    std::string text;
    for (const std::string& name : list) text.append(name) += '\n';
    return text;
  };
  LS_CO_TRY(co_await UpdateRecord(runtime, metadata, std::move(context), std::string(kZoneListKey), add));
  co_return list;
}

ZoneId FindZone(const std::vector<std::string>& list, std::string_view name) {
  const auto found = std::ranges::find(list, name);
  return found == list.end() || name.empty() ? ZoneId{0} : static_cast<ZoneId>(found - list.begin() + 1);
}

ZoneId ZoneInClientId(const std::vector<std::string>& list, std::string_view client_id) {
  const std::size_t tag = client_id.find(kClientZoneTag);
  if (tag == std::string_view::npos) return 0;
  const std::string_view rest = client_id.substr(tag + kClientZoneTag.size());
  std::string_view longest;
  for (const std::string& name : list) {
    if (name.size() <= longest.size() || !rest.starts_with(name)) continue;
    if (rest.size() == name.size() || std::isalnum(static_cast<unsigned char>(rest[name.size()])) == 0) longest = name;
  }
  return FindZone(list, longest);
}

}  // namespace lakestream::server
