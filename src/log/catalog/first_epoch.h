#pragma once

#include <cstdint>
#include <optional>

#include "lakestream/stream.h"
#include "meta/metadata_store.h"

namespace lakestream {

/// When a topic with the name of this topic's stream was last deleted, by the store's clock.
Task<Result<std::optional<std::int64_t>>> LastTopicDeletion(MetadataStore& meta, OpContext context,
                                                            StreamIdentifier id);

/// The leader epoch for the batches of a stream that is about to be created. It is 0 unless a consumer may still have a
/// position in another topic of that name (docs/adr/0060-leaders.md). After an error the counter may have risen.
Task<Result<std::int32_t>> ChooseFirstEpoch(MetadataStore& meta, OpContext context, StreamIdentifier id);

}  // namespace lakestream
