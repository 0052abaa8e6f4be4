lakestream_library(log_catalog
  SOURCES binding.cc catalog_access.cc catalog_homes.cc catalog_sweep.cc log_deletion.cc log_provisioning.cc namespaces.cc
    stream_catalog.cc stream_creation.cc stream_drop.cc stream_growth.cc stream_lister.cc stream_properties.cc topics.cc
    catalog_changes.cc first_epoch.cc mirror_activity.cc stored_cleaning_defaults.cc dropped_topics.cc saved_log.cc
  DEPS base codec codec_compression format log_isolation meta model runtime)

lakestream_test(log_catalog
  SOURCES binding_test.cc catalog_homes_test.cc drop_under_leases_test.cc namespaces_test.cc stream_catalog_test.cc
    stream_creation_test.cc stream_drop_test.cc stream_growth_test.cc stream_properties_test.cc topics_test.cc ursa_records_test.cc
    catalog_changes_test.cc sweep_schedule_test.cc dropped_topics_test.cc log_names_test.cc
  DEPS log_catalog log_lease meta_memory meta_wrap runtime_sim)
