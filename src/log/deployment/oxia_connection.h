#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "log/deployment/deployment_options.h"
#include "meta/oxia/oxia_metadata_store.h"
#include "runtime/runtime.h"

namespace lakestream {

bool UsesTls(const OxiaConnectionOptions& options);
/// True if a token file is configured or $LAKESTREAM_OXIA_TOKEN is set.
bool SendsToken(const OxiaConnectionOptions& options);

/// How long calls wait for a shard that does not respond. The default outlasts the 17 s that Oxia 0.17 can take to give
/// up on a silent leader.
Duration FailoverTimeout(const OxiaConnectionOptions& options);

enum class OnFailover : std::uint8_t { kWait, kFail };

/// Connects to the namespace at `url` by `deadline`, and reads from it once, so that a cluster that reports its shards
/// but cannot serve them fails too: after FailoverTimeout, or with kFail by `deadline`.
/// Errors: as OpenOxiaMetadataStore.
Task<Result<std::unique_ptr<OxiaMetadataStore>>> OpenOxia(Runtime& runtime, std::string url,
                                                          OxiaConnectionOptions options, MonotonicTime deadline,
                                                          OnFailover on_failover = OnFailover::kWait);

}  // namespace lakestream
