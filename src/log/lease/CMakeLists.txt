lakestream_library(log_lease
  SOURCES fence_watcher.cc lease_keeper.cc offset_recheck.cc until_closed.cc
  DEPS base format log_fields log_isolation meta runtime)

lakestream_test(log_lease
  SOURCES lease_keeper_test.cc
  DEPS log_lease meta_memory meta_wrap runtime_sim)
