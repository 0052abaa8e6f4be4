#include "api/location.h"

#include <algorithm>
#include <cctype>
#include <cstdlib>
#include <filesystem>
#include <string_view>

#include "base/try.h"

namespace lakestream {
namespace {

bool HoldsDeployment(const std::string& path) {
  std::error_code error;
  return std::filesystem::exists(IsConfigFileName(path) ? path : path + "/meta", error);
}

/// Empty unless the text is a URL. One slash is enough, because path libraries merge the two.
std::string_view SchemeOfLocation(std::string_view text) {
  const std::size_t end = text.find(":/");
  if (end == std::string_view::npos || std::isalpha(static_cast<unsigned char>(text.front())) == 0) return {};
  const std::string_view scheme = text.substr(0, end);
  const auto allowed = [](unsigned char c) { return std::isalnum(c) != 0 || c == '+' || c == '-' || c == '.'; };
  return std::ranges::all_of(scheme, allowed) ? scheme : std::string_view();
}

}  // namespace

Result<std::string> ExpandLocation(const std::string& location) {
  if (!location.starts_with('~') || HoldsDeployment(location)) return location;
  const char* const home = std::getenv("HOME");
  if ((location == "~" || location.starts_with("~/")) && home != nullptr && *home == '/') {
    return home + location.substr(1);
  }
  return InvalidArgument("cannot expand ~; write the whole path, or ./~ for a folder of that name")
      .With("deployment", location);
}

Result<DeploymentOptions> LocateDeployment(const std::string& location, ConfigVariables variables) {
  LS_ASSIGN(const std::string path, ExpandLocation(location));
  const std::string_view scheme = SchemeOfLocation(path);
  if (scheme.empty()) return ResolveDeployment(path, variables);
  if (HoldsDeployment(path)) return ResolveDeployment("./" + path, variables);
  LS_ASSIGN(DeploymentOptions located, ResolveDeployment(path, variables));
  if (located.metadata_url != EmbeddedDeployment(path).metadata_url) return located;
  // The rest of the URL may hold a password.
  return InvalidArgument(
             "a deployment is a folder, a .toml file or an s3://, az:// or gs:// URL, not a URL of this kind")
      .With("scheme", scheme);
}

}  // namespace lakestream
