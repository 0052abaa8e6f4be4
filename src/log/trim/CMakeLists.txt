lakestream_library(log_trim
  SOURCES cleaning_store.cc hard_trim.cc log_start.cc soft_trim.cc table_offset.cc
  DEPS base format log_fields log_holds log_lease meta model objstore runtime)

lakestream_test(log_trim
  SOURCES hard_trim_test.cc soft_trim_test.cc
  DEPS log_trim meta_memory meta_wrap objstore_memory objstore_wrap runtime_sim)
