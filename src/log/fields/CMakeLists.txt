lakestream_library(log_fields
  SOURCES log_fields.cc
  DEPS base format meta runtime)

lakestream_test(log_fields
  SOURCES log_fields_test.cc
  DEPS log_fields meta_memory runtime_sim)
