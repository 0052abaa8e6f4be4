// Where a FormerTopic comes from. Each function fills and opens it. `name` is the topic's, without its ID.
#pragma once

#include <cstdint>
#include <string>

#include "mirror/recovery/former_topic.h"

namespace lakestream::mirror {

/// Finishes the drop first, if that was interrupted. `topic_id` may be empty. Errors: not_found, precondition_failed
/// (several drops match), unavailable (a writer of the topic has not stopped within 30 seconds).
Task<Status> LoadFromDrop(Runtime& runtime, Deployment& deployment, OpContext context, StreamIdentifier name,
                          std::string topic_id, FormerTopic* topic);

/// `backup` is a folder or a URL. Errors: not_found, precondition_failed (it is another deployment's), corrupt.
Task<Status> LoadFromBackup(Runtime& runtime, Deployment& deployment, OpContext context, StreamIdentifier name,
                            std::string backup, FormerTopic* topic);

/// From the latest state before this time that the automatic backups have. Errors: as LoadFromBackup.
Task<Status> LoadFromBefore(Runtime& runtime, Deployment& deployment, OpContext context, StreamIdentifier name,
                            std::int64_t before_ms, FormerTopic* topic);

}  // namespace lakestream::mirror
