#pragma once

#include "log/deployment/store_url.h"
#include "log/space/volumes.h"

namespace lakestream {

inline StoreDirectories DirectoriesOf(const DeploymentUrls& urls) {
  const auto directory = [](const StoreUrl& url) {
    return url.kind == StoreUrl::Kind::kFile || url.kind == StoreUrl::Kind::kLmdb ? url.path : std::string();
  };
  return StoreDirectories{directory(urls.wal), directory(urls.compacted), directory(urls.metadata)};
}

}  // namespace lakestream
