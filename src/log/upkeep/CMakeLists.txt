lakestream_library(log_upkeep
  SOURCES summary_table.cc job_loop.cc log_groups.cc maintenance.cc membership.cc rounds.cc stream_cache.cc upkeep.cc
    wal_survey.cc stored_default.cc cleaning_job.cc collection_job.cc sweeper.cc compaction_job.cc job_pass.cc retention_job.cc
  DEPS base format log_catalog log_compactor log_deployment log_fields log_gc log_obstacles log_retention log_space meta model runtime
  PRIVATE_DEPS fmt::fmt log_fsck log_holds log_staging log_trim log_writer)

lakestream_test(log_upkeep
  SOURCES collection_gauges_test.cc job_loop_test.cc log_groups_test.cc maintenance_test.cc
    short_grace_test.cc company_test.cc idle_scans_test.cc store_calls_test.cc sweep_progress_test.cc
  DEPS log_upkeep meta_memory objstore_memory objstore_wrap runtime_sim
  TIMEOUT 360)  # the company tests are slow under sanitizers

if(LAKESTREAM_TESTS)
  add_executable(company_virtual_time EXCLUDE_FROM_ALL testing/company_virtual_time.cc)
  lakestream_precompiled(company_virtual_time std)
  lakestream_link(company_virtual_time PRIVATE fmt::fmt log_upkeep meta_memory objstore_memory runtime_sim)
endif()
