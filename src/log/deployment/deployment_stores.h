#pragma once

#include <array>
#include <atomic>
#include <memory>
#include <optional>
#include <string>

#include "log/deployment/deployment_options.h"
#include "log/deployment/inherited_objects.h"
#include "log/deployment/maintenance_guard.h"
#include "log/deployment/owned_object_store.h"
#include "log/deployment/root.h"
#include "meta/wrap/metrics_metadata_store.h"
#include "objstore/wrap/metrics_object_store.h"

namespace lakestream {

class Deployment;

/// The wrappers around one root, from the inside out.
struct RootStack {
  RootStack(Runtime& runtime, Root& root, OwnedObjectStore::MarkerSource own_marker, MetadataStore& meta, Roots& roots,
            const RemoteOptions& options);

  MetricsObjectStore metrics;
  OwnedObjectStore guard;
  RetryStack access;
  CollectedObjectStore collected;
};

/// Fails with precondition_failed if the record names other roots than `urls`.
Status CheckRecordedRoots(const DeploymentRecord& record, const DeploymentUrls& urls);

/// The record of a new deployment with these options. Errors: invalid_argument.
Result<DeploymentRecord> NewDeploymentRecord(Runtime& runtime, const DeploymentOptions& options,
                                             const DeploymentUrls& urls);

/// Stores that the caller provides in place of those that the options' URLs name. Give all three or none.
struct StoreBackends {
  std::unique_ptr<MetadataStore> metadata;
  std::unique_ptr<ObjectStore> wal;
  std::unique_ptr<ObjectStore> compacted;
};

/// Deployment::Open on these stores.
Task<Result<std::unique_ptr<Deployment>>> OpenDeployment(Runtime& runtime, DeploymentOptions options,
                                                         StoreBackends backends);

/// Changes what a deployment's record may say only while its metadata is embedded.
void AdaptToRemoteMetadata(const DeploymentOptions& options, DeploymentRecord& record);

/// The three stores of a deployment, checked against its record and wrapped for the engine.
/// Thread safety: any thread between Open and Stop.
class DeploymentStores {
 public:
  /// Creates or upgrades the deployment as needed. Errors: as Deployment::Open.
  static Task<Result<std::unique_ptr<DeploymentStores>>> Open(Runtime& runtime, DeploymentOptions options,
                                                              StoreBackends* backends = nullptr);

  DeploymentStores(Runtime& runtime, DeploymentOptions options, DeploymentUrls urls);
  ~DeploymentStores();

  Task<Status> Stop(OpContext context);
  /// Stops after a failure, and returns that failure.
  Task<Status> Abandon(Status failure);

  const DeploymentUrls& urls() const { return urls_; }
  const DeploymentRecord& record() const { return record_; }  ///< as of Open
  /// True if another implementation created the deployment and it has not been adopted. record() is then made up.
  bool foreign() const { return foreign_; }
  bool writable() const { return write_refusal_.ok(); }
  bool separate_catalog() const { return split_meta_ != nullptr; }
  /// Fails with precondition_failed if the deployment was adopted with another catalog.
  Task<Status> CheckCatalogOwner();

  /// Refuses writes if the deployment is read-only or being moved, and deletions while maintenance is off.
  MetadataStore& metadata() { return restricted_meta_ ? *restricted_meta_ : *meta_; }
  MetadataStore& unrestricted_metadata() { return *meta_; }
  MetadataStoreMetrics metadata_metrics() const { return meta_metrics_->Snapshot(); }
  /// Null if the store cannot be backed up.
  MetadataAdmin* admin() { return meta_backend_->admin(); }

  RootStack& wal() { return *stacks_[0]; }
  RootStack& compacted() { return *stacks_[1]; }
  Roots& roots() { return roots_; }

 private:
  Task<Status> Load();
  Task<Status> OpenMetadata(bool create);
  Task<Status> CheckBeforeTakeover(MetadataStore& copy);
  Task<Status> CheckRootsAreMarked(std::string owner_id);
  /// Sets foreign_ and record_ if the store holds logs but no deployment record.
  Task<Status> DetectForeign();
  Status WriteRefusal() const;
  /// Leaves record_ empty if there is no record.
  Task<Status> FindRecord();
  Task<Status> Create();
  Task<Result<std::string>> OwnMarker(OpContext context);
  Task<Status> PermitDeletion(OpContext context, bool switchable);

  Runtime& runtime_;
  const DeploymentOptions options_;
  const DeploymentUrls urls_;
  DeploymentRecord record_;
  bool foreign_ = false;
  Status write_refusal_;
  std::atomic<bool> adopted_{false};

  std::unique_ptr<MetadataStore> meta_backend_;
  std::unique_ptr<MetadataStore> catalog_backend_;
  std::unique_ptr<MetadataStore> split_meta_;
  std::unique_ptr<MetricsMetadataStore> meta_metrics_;
  std::unique_ptr<MetadataStore> meta_;
  std::unique_ptr<MetadataStore> restricted_meta_;
  Roots roots_;
  std::optional<MaintenanceGuard> maintenance_;
  std::array<std::optional<RootStack>, 2> stacks_;
};

}  // namespace lakestream
