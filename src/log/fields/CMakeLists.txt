lakestream_library(log_fields
  SOURCES log_fields.cc stored_offsets.cc
  DEPS base format meta model runtime)

lakestream_test(log_fields
  SOURCES log_fields_test.cc stored_offsets_test.cc
  DEPS log_fields meta_memory runtime_sim)
