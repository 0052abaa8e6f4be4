#pragma once

#include <stdlib.h>

#include <filesystem>
#include <string>
#include <utility>

#include "log/deployment/deployment_options.h"
#include "runtime/posix/posix.h"

namespace lakestream {

/// A private folder for a copy of the metadata that is on its way elsewhere. It is removed with this object.
class TemporaryFolder {
 public:
  TemporaryFolder() = default;
  TemporaryFolder(const TemporaryFolder&) = delete;
  TemporaryFolder& operator=(const TemporaryFolder&) = delete;
  ~TemporaryFolder() { Remove(); }

  /// Blocks.
  void Remove() {
    std::error_code ignored;
    if (!path_.empty()) std::filesystem::remove_all(std::exchange(path_, ""), ignored);
  }

  /// In the scratch directory, else in $TMPDIR or /var/tmp; /tmp is often memory.
  Status Create(const DeploymentOptions& options, const std::string& prefix = "lakestream-") {
    const char* const variable = getenv("TMPDIR");
    std::string path = options.scratch_directory;
    if (path.empty()) path = variable != nullptr && *variable != 0 ? variable : "/var/tmp";
    path += "/" + prefix + "XXXXXX";
    if (mkdtemp(path.data()) == nullptr) {
      return ErrnoStatus(errno, "cannot create a temporary folder; set scratch in the configuration", path);
    }
    path_ = path;
    return OkStatus();
  }

  const std::string& path() const { return path_; }

 private:
  std::string path_;
};

}  // namespace lakestream
