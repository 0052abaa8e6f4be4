// Where a gateway that replaces a Kafka container keeps its data.

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>

#include "base/words.h"
#include "cli/settings/kafka_image.h"
#include "cli/settings/setting_files.h"
#include "model/config_value.h"
#include "server/core/refusals.h"

namespace lakestream {
namespace {

constexpr const char* kNameADeployment = "LAKESTREAM_METADATA, LAKESTREAM_WAL and LAKESTREAM_COMPACTED";

std::map<std::string, std::string> ResolvedSettings(const KafkaImage& image) {
  std::map<std::string, std::string> settings = image.settings;
  (void)ResolvePlaceholders(settings);  // LoadSettings reports the errors
  return settings;
}

/// A file system for all of /tmp is no volume for data.
bool IsOnVolume(const std::string& folder, const std::vector<std::string>& mounts) {
  return std::ranges::any_of(mounts, [path = folder + "/"](const std::string& mount) {
    return mount != "/" && mount != "/tmp" && path.starts_with(mount + "/");
  });
}

/// Never empty.
std::vector<std::string> LogDirectories(const KafkaImage& image, const std::vector<std::string>& mounts) {
  std::map<std::string, std::string> settings = ResolvedSettings(image);
  for (const char* name : {"log.dirs", "log.dir"}) {
    std::vector<std::string> named = model::SplitList(settings[name]);
    std::erase(named, "");
    if (!named.empty()) return named;
  }
  // The variables do not always tell which image a file was written for, but its volume does.
  std::vector<std::string> usual = {"/var/lib/kafka/data", "/bitnami/kafka/data", "/tmp/kafka-logs",
                                    "/tmp/kraft-combined-logs"};
  if (image.bitnami) std::swap(usual[0], usual[1]);
  const auto mounted = std::ranges::find_if(usual, [&mounts](const auto& one) { return IsOnVolume(one, mounts); });
  return {mounted == usual.end() ? usual[0] : *mounted};
}

/// The setting which shows that this broker is one of several, or null.
const char* SignOfOtherBrokers(std::map<std::string, std::string> settings) {
  for (const char* name : {"controller.quorum.voters", "controller.quorum.bootstrap.servers"}) {
    if (model::SplitList(settings[name]).size() > 1) return name;
  }
  // A cluster's only controller may start, because its other brokers do not.
  if (const std::string& roles = settings["process.roles"]; !roles.empty()) {
    return roles.find("controller") == std::string::npos ? "process.roles" : nullptr;
  }
  for (const char* name : {"offsets.topic.replication.factor", "default.replication.factor"}) {
    if (ParseWholeNumber(Trimmed(settings[name])).value_or(1) > 1) return name;
  }
  const bool shares_zookeeper = settings.contains("zookeeper.connect");
  return shares_zookeeper && ParseWholeNumber(Trimmed(settings["broker.id"])).value_or(0) > 1 ? "broker.id" : nullptr;
}

}  // namespace

std::vector<std::string> MountPoints() {
  std::vector<std::string> mounts;
  std::ifstream table("/proc/self/mounts");
  for (std::string line; std::getline(table, line);) {
    const std::vector<std::string> fields = model::SplitList(line, ' ');
    if (fields.size() > 1) mounts.push_back(fields[1]);
  }
  return mounts;
}

std::string ImageDeployment(const KafkaImage& image, const std::vector<std::string>& mounts) {
  return std::filesystem::path(LogDirectories(image, mounts).front()) / "lakestream";
}

void CheckImageDeployment(KafkaImage& image, const std::vector<std::string>& mounts) {
  const auto refuse = [&image](const Status& why) { server::AddRefusal(image.refusals, why); };
  if (const char* const sign = SignOfOtherBrokers(ResolvedSettings(image))) {
    refuse(InvalidArgument(std::string("this is one of several brokers, and each would keep its own data; give them "
                                       "one deployment with ") +
                           kNameADeployment + ", or keep one and name its folder with LAKESTREAM_DEPLOYMENT")
               .With("setting", sign));
  }
  std::error_code error;
  for (const std::string& directory : LogDirectories(image, mounts)) {
    const auto holds = [&](const char* name) { return std::filesystem::exists(directory + "/" + name, error); };
    if (!holds("meta.properties") && !holds("recovery-point-offset-checkpoint")) continue;
    refuse(InvalidArgument("the log directory holds Kafka's data, which the gateway cannot read; use an empty volume")
               .With("directory", directory));
  }
  const std::string folder = ImageDeployment(image, mounts);
  if (folder.find("${") != std::string::npos) {
    return refuse(InvalidArgument("cannot resolve a placeholder in the log directory").With("folder", folder));
  }
  std::filesystem::path existing = std::filesystem::absolute(folder, error);
  while (existing.has_relative_path() && !std::filesystem::exists(existing, error)) existing = existing.parent_path();
  if (access((existing / ".").c_str(), W_OK | X_OK) != 0) {
    const std::string why = std::strerror(errno);
    refuse(InvalidArgument("cannot write to the log directory; mount a volume there that this user can write")
               .With("directory", existing.string())
               .With("user", getuid())
               .With("why", why));
  } else if (!IsOnVolume(std::filesystem::absolute(folder, error), mounts)) {
    image.notes.push_back(folder + " is not on a volume, so the data is lost when the container is removed");
  }
}

}  // namespace lakestream
