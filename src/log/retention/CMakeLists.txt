lakestream_library(log_retention
  SOURCES cleaned_log.cc entry_source.cc reclaimable.cc retainer.cc retention_walk.cc
  DEPS base format log_fields log_cursor log_holds log_lease log_reader log_trim meta model objstore runtime)

lakestream_test(log_retention
  SOURCES retainer_test.cc
  DEPS log_retention meta_memory meta_wrap objstore_memory objstore_wrap parquet_writer runtime_sim)
