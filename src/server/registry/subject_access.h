#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "server/core/request_context.h"

namespace lakestream::server {

enum class SubjectRight : std::uint8_t { kRead, kRegister, kDelete, kReadSettings, kAlterSettings };

/// Whether a topic exists. An empty function knows of none.
using TopicTest = std::function<bool(std::string_view)>;

/// Whether the ACLs give a right on a whole subject (docs/reference/schema-registry.md). The empty subject stands for
/// the registry's defaults. `exists` is asked only about topics that the caller may describe.
bool MayUseSubject(const RequestContext& context, SubjectRight right, std::string_view subject,
                   const TopicTest& exists);

/// Whether the subject is TOPIC-ANYTHING for a topic that exists and that the caller may not describe, and only the
/// right to describe the cluster covers it. A record's name need not look like one, so only the topic's existence tells
/// `salaries-raise` from the shared `common-types`. That is no secret from such a caller: DescribeLogDirs lists it.
bool IsOfHiddenTopic(const RequestContext& context, SubjectRight right, std::string_view subject,
                     const TopicTest& exists);

/// Whether the caller may read the subject, whichever topics exist.
bool MayDecodeWith(const RequestContext& context, std::string_view subject);

}  // namespace lakestream::server
