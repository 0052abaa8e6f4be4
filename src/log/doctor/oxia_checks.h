#pragma once

#include "log/deployment/deployment_options.h"
#include "log/doctor/probes.h"
#include "meta/oxia/oxia_metadata_store.h"

namespace lakestream {

/// Checks for replicas and the traces of shard splits, and that the timeouts outlast a failover. Changes no record.
Task<void> CheckOxia(OxiaMetadataStore& store, OxiaConnectionOptions options, Checklist& list);

}  // namespace lakestream
