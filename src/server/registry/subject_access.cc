#include "server/registry/subject_access.h"

#include <algorithm>
#include <string>

#include "schema/store/subject_names.h"

namespace lakestream::server {
namespace {

bool MayOnTopicResource(const RequestContext& context, SubjectRight right, std::string_view name) {
  using enum AclOperation;
  const auto allowed = [&](AclOperation operation) { return context.Allowed(operation, ResourceType::kTopic, name); };
  switch (right) {
    // A schema tells what the records contain, which the right to describe a topic does not.
    case SubjectRight::kRead: return allowed(kRead) || allowed(kWrite);
    case SubjectRight::kRegister: return allowed(kWrite);
    case SubjectRight::kDelete: return allowed(kDelete);
    // Some serializers read the compatibility level before they register.
    case SubjectRight::kReadSettings: return allowed(kRead) || allowed(kWrite) || allowed(kDescribeConfigs);
    case SubjectRight::kAlterSettings: return allowed(kAlterConfigs);
  }
  return false;
}

/// Describing the cluster shows nothing about a topic. Whoever may alter it can grant themselves any right.
bool MayOnCluster(const RequestContext& context, SubjectRight right, bool about_topic) {
  using enum AclOperation;
  switch (right) {
    case SubjectRight::kRead: return context.AllowedOnCluster(about_topic ? kAlter : kDescribe);
    case SubjectRight::kRegister:
    case SubjectRight::kDelete: return context.AllowedOnCluster(kAlter);
    case SubjectRight::kReadSettings:
      return MayOnCluster(context, SubjectRight::kRead, about_topic) ||
             context.AllowedOnCluster(about_topic ? kAlterConfigs : kDescribeConfigs);
    case SubjectRight::kAlterSettings: return context.AllowedOnCluster(kAlterConfigs);
  }
  return false;
}

bool MayDescribeTopic(const RequestContext& context, std::string_view topic) {
  return context.Allowed(AclOperation::kDescribe, ResourceType::kTopic, topic);
}

/// Whether the subject is TOPIC-ANYTHING for a topic that the caller may not describe, and that `counts`. The longest
/// name comes first, since a topic's may have hyphens too. The search ends at a visible topic that exists.
bool FollowsHiddenName(const RequestContext& context, std::string_view subject, const TopicTest& exists,
                       const TopicTest& counts) {
  if (schema::IsSchemaFileName(subject)) return false;
  for (std::size_t dash = subject.rfind('-'); dash != std::string_view::npos; dash = subject.rfind('-')) {
    subject = subject.substr(0, dash);
    const bool visible = MayDescribeTopic(context, subject);
    if (visible ? exists && exists(subject) : counts(subject)) return !visible;
  }
  return false;
}

/// A grant on all that starts with "salaries-" may be meant for other topics, so it gives no subject that may be one of
/// the topic "salaries". Whether that exists must not matter, or a refusal would reveal it.
bool MayByName(const RequestContext& context, SubjectRight right, std::string_view subject, const TopicTest& exists) {
  const auto is_granted_as_prefix = [&context](std::string_view topic) {
    using enum AclOperation;
    // For all rights at once: who may register must also see what the new version is checked against.
    constexpr AclOperation kOperations[] = {kDescribe, kRead, kWrite, kDelete, kDescribeConfigs, kAlterConfigs};
    const std::string prefix = std::string(topic) + "-";
    return std::ranges::any_of(
        kOperations, [&](AclOperation operation) { return context.Allowed(operation, ResourceType::kTopic, prefix); });
  };
  return !subject.empty() && MayOnTopicResource(context, right, subject) &&
         !FollowsHiddenName(context, subject, exists, is_granted_as_prefix);
}

}  // namespace

bool MayUseSubject(const RequestContext& context, SubjectRight right, std::string_view subject,
                   const TopicTest& exists) {
  const std::string_view topic = schema::TopicOfSubject(subject);
  if (topic.empty()) {
    if (MayOnCluster(context, right, true) || MayByName(context, right, subject, exists)) return true;
    return MayOnCluster(context, right, false) &&
           (context.AllowedOnCluster(AclOperation::kDescribe) ||
            !FollowsHiddenName(context, subject, exists, [](std::string_view) { return true; }));
  }
  if (MayOnTopicResource(context, right, topic)) return true;
  if (schema::IsKeyOrValueSubject(subject)) return false;
  // A prefix such as "orders-", which is meant for other topics, must not reveal the topic "orders".
  return MayOnCluster(context, right, true) ||
         (MayOnTopicResource(context, right, subject) && MayDescribeTopic(context, topic));
}

bool IsOfHiddenTopic(const RequestContext& context, SubjectRight right, std::string_view subject,
                     const TopicTest& exists) {
  return exists && schema::TopicOfSubject(subject).empty() && context.AllowedOnCluster(AclOperation::kDescribe) &&
         !MayOnCluster(context, right, true) && FollowsHiddenName(context, subject, exists, exists) &&
         !MayByName(context, right, subject, exists);
}

bool MayDecodeWith(const RequestContext& context, std::string_view subject) {
  const TopicTest is_hidden = [&context](std::string_view topic) { return !MayDescribeTopic(context, topic); };
  return MayUseSubject(context, SubjectRight::kRead, subject, nullptr) &&
         !IsOfHiddenTopic(context, SubjectRight::kRead, subject, is_hidden);
}

}  // namespace lakestream::server
