find_package(tomlplusplus 3 REQUIRED)

lakestream_library(log_deployment
  SOURCES adoption.cc adoption_correction.cc maintenance_guard.cc store_match.cc deployment.cc deployment_config.cc deployment_stores.cc epoch_guard.cc expiry_rule.cc
    inherited_objects.cc journal_factory.cc metadata_factory.cc owned_object_store.cc owner_marker.cc oxia_connection.cc record_store.cc root.cc root_claim.cc
    root_witnesses.cc short_grace.cc split_metadata_store.cc store_url.cc
  DEPS base format log_catalog log_compactor log_fields log_gc log_lease log_reader log_retention log_space log_staging log_trim log_writer meta meta_wrap objstore
    objstore_wrap runtime
  PRIVATE_DEPS model log_fsck log_holds meta_journal meta_lmdb meta_memory meta_oxia meta_postgres objstore_cloud objstore_local objstore_memory objstore_s3 runtime_posix
    tomlplusplus::tomlplusplus)

lakestream_test(log_deployment
  SOURCES deployment_config_test.cc deployment_test.cc epoch_guard_test.cc root_claim_test.cc store_url_test.cc
    superseded_sim_test.cc
  DEPS log_deployment meta_lmdb meta_memory objstore_memory objstore_wrap runtime_sim)

lakestream_test(log_hammer
  SOURCES log_hammer_test.cc
  DEPS log_lease log_reader log_trim log_writer meta_lmdb meta_memory meta_wrap objstore_local objstore_memory objstore_wrap
  LABELS tsan)

lakestream_fuzz(deployment_config DEPS log_deployment
  ALONE deployment_config.cc ALONE_DEPS base meta_postgres model tomlplusplus::tomlplusplus)
lakestream_fuzz(store_url DEPS log_deployment ALONE store_url.cc ALONE_DEPS base meta_oxia meta_postgres objstore_cloud)
