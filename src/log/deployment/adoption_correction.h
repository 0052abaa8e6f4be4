#pragma once

#include <array>
#include <memory>

#include "log/deployment/deployment_stores.h"

namespace lakestream {

/// Changes the roots or the catalog that a deployment was adopted with to those that `stores` was opened with.
/// Thread safety: none.
class AdoptionCorrection {
 public:
  /// All references outlive this.
  AdoptionCorrection(Runtime& runtime, OpContext context, DeploymentStores& stores, RemoteOptions options)
      : runtime_(runtime), context_(std::move(context)), stores_(stores), options_(options) {}

  /// Compares the configuration with the deployment record. Call it first.
  Task<Status> Find();
  bool needed() const { return catalog_ || replaces_root(0) || replaces_root(1); }
  bool replaces_catalog() const { return catalog_; }
  /// `i` is an index of Roots.
  bool replaces_root(std::size_t i) const { return old_roots_[i].has_value(); }

  /// Fails with precondition_failed if a process is running, or a root that would be given up is in use.
  Task<Status> Check();
  /// Also turns maintenance off. Requires: Check and CheckStoresMatch have passed.
  Task<Status> Apply();

 private:
  Task<Status> CheckNoProcesses();
  Task<Status> CheckUnused(std::size_t i);

  Runtime& runtime_;
  const OpContext context_;
  DeploymentStores& stores_;
  const RemoteOptions options_;
  bool catalog_ = false;
  std::array<std::optional<StoreUrl>, 2> old_roots_;
  Roots opened_;  ///< those of `old_roots_` that still exist
};

}  // namespace lakestream
