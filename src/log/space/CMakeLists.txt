lakestream_library(log_space
  SOURCES disk_guard.cc reserve.cc usage.cc volumes.cc
  DEPS base format log_catalog log_fields log_gc log_holds meta objstore runtime
  PRIVATE_DEPS log_compactor)

lakestream_test(log_space
  SOURCES reserve_test.cc
  DEPS log_space meta_memory runtime_sim)
