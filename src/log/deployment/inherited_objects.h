#pragma once

#include <string_view>

#include "log/deployment/owned_object_store.h"
#include "meta/metadata_store.h"

namespace lakestream {

/// The hold that keeps the garbage collector away from objects that may belong to another deployment.
inline constexpr std::string_view kSharedRootsHold = "shared-roots";

/// A deployment that was marked on upgrade may share its roots with one that has not been upgraded, and therefore has
/// no marker. This looks for unreferenced objects that the deployment's own history does not account for, adds
/// kSharedRootsHold if there are any, and records that the audit is done. It does nothing after that, or for a
/// deployment that was created with markers. Returns the object that caused the hold, or an empty string.
Task<Result<std::string>> AuditInheritedObjects(Runtime& runtime, MetadataStore& meta, Roots& roots, OpContext context);

/// At the takeover, while the index still references the files of Ursa's streams: adds kSharedRootsHold if the
/// compacted root has a file of Ursa's that may be another cluster's. Returns that file, or an empty string.
Task<Result<std::string>> AuditUrsaFiles(Runtime& runtime, MetadataStore& meta, Roots& roots, OpContext context);

/// A root as the garbage collector sees it. The collector alone deletes objects that no record of this deployment has
/// referenced, so it runs the audit first. Its clock probe is subject to the same checks as a deletion, which stops a
/// pass over a shared root at the start.
class CollectedObjectStore final : public ForwardingObjectStore {
 public:
  /// `inner` leads to `guard`. All arguments outlive this.
  CollectedObjectStore(Runtime& runtime, ObjectStore& inner, OwnedObjectStore& guard, MetadataStore& meta, Roots& roots)
      : ForwardingObjectStore(inner), runtime_(runtime), guard_(guard), meta_(meta), roots_(roots) {}

  Task<Status> Put(OpContext context, std::string key, BufferChain bytes, PutMode mode) override;
  Task<Status> Delete(OpContext context, std::vector<std::string> keys) override;

 private:
  Runtime& runtime_;
  OwnedObjectStore& guard_;
  MetadataStore& meta_;
  Roots& roots_;
};

}  // namespace lakestream
