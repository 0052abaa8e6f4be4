#pragma once

#include <memory>
#include <string>

#include "log/deployment/deployment_options.h"
#include "meta/metadata_store.h"
#include "runtime/runtime.h"

namespace lakestream {

bool UsesTls(const OxiaConnectionOptions& options);
/// True if a token file is configured or $LAKESTREAM_OXIA_TOKEN is set.
bool SendsToken(const OxiaConnectionOptions& options);

/// Connects to the namespace at `url` and reads from it once, so that a cluster that reports its shards but cannot
/// serve them fails by `deadline` too. Errors: as OpenOxiaMetadataStore.
Task<Result<std::unique_ptr<MetadataStore>>> OpenOxia(Runtime& runtime, std::string url, OxiaConnectionOptions options,
                                                      MonotonicTime deadline);

}  // namespace lakestream
