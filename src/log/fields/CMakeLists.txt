lakestream_library(log_fields
  SOURCES log_fields.cc
  DEPS base format meta runtime)
