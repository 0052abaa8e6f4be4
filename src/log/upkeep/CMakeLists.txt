lakestream_library(log_upkeep
  SOURCES failing_logs.cc job_loop.cc log_groups.cc rounds.cc upkeep.cc
  DEPS base log_catalog log_compactor log_deployment log_gc log_retention model runtime
  PRIVATE_DEPS fmt::fmt)

lakestream_test(log_upkeep
  SOURCES failing_logs_test.cc job_loop_test.cc log_groups_test.cc
  DEPS log_upkeep meta_memory runtime_sim)
