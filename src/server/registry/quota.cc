#include <utility>

#include "server/registry/registry_apis.h"

namespace lakestream::server::registry {
namespace {

/// A version, a reference and a subject's settings are one entry each.
struct Usage {
  void Add(const schema::Subject& subject, const std::string* owner) {
    if (!subject.owner.empty() && (owner == nullptr || subject.owner == *owner)) ++entries;
    for (const schema::SubjectVersion& version : subject.versions) {
      if (owner != nullptr && version.owner != *owner) continue;
      entries += 1 + static_cast<std::int64_t>(version.references.size());
      bytes += version.bytes;
    }
  }

  std::int64_t entries = 0;
  std::int64_t bytes = 0;
};

constexpr Usage kRegistryLimit{100'000, std::int64_t{512} << 20};
// Small enough that one user cannot fill even a single bucket.
constexpr Usage kUserLimit{5'000, std::int64_t{32} << 20};

/// Whether `changed` adds to the usage of `owner`, or of everybody, and leaves it above the limit.
bool Exceeds(const schema::RegistryState& state, const schema::Subject& changed, const std::string* owner,
             Usage limit) {
  Usage before;
  Usage after;
  if (const schema::Subject* const old = state.Find(changed.name)) before.Add(*old, owner);
  after.Add(changed, owner);
  if (after.entries <= before.entries) return false;
  for (const std::shared_ptr<const schema::Bucket>& bucket : state.buckets) {
    for (const auto& [name, subject] : bucket->subjects) {
      if (name != changed.name) after.Add(subject, owner);
    }
  }
  return after.entries > limit.entries || after.bytes > limit.bytes;
}

}  // namespace

std::string OwnerOf(const RegistryCall& call) { return Sha256Text(call.context.session().principal).substr(0, 16); }

Status ProposeChange(RegistryCall& call, schema::RegistryChange change) {
  const std::string owner = OwnerOf(call);
  if (Exceeds(call.state, change.subject, &owner, kUserLimit) && !call.context.AllowedOnCluster(AclOperation::kAlter)) {
    return call.Refuse(RegistryError::kNotPermitted,
                       "a user may store 5,000 versions and references and 32 MiB; permanently delete some that no "
                       "record uses, since such a record could not be decoded");
  }
  if (Exceeds(call.state, change.subject, nullptr, kRegistryLimit)) {
    return call.Refuse(RegistryError::kNotPermitted,
                       "the registry holds at most 100,000 versions and references and 512 MiB; permanently delete "
                       "some that no record uses, since such a record could not be decoded");
  }
  call.change = std::move(change);
  return OkStatus();
}

}  // namespace lakestream::server::registry
