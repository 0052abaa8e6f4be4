lakestream_library(log_fsck
  SOURCES catalog_pass.cc compacted_check.cc finding.cc fsck.cc fsck_job.cc index_pass.cc object_check.cc placement.cc
    section_table.cc transaction_check.cc segment_check.cc offset_check.cc
  DEPS base codec format log_fields log_gc log_reader log_staging log_trim log_writer meta model objstore runtime)

lakestream_test(log_fsck
  SOURCES fsck_test.cc many_records_test.cc round_trips_test.cc section_table_test.cc
  DEPS log_fsck log_catalog log_reader meta_lmdb meta_memory objstore_memory parquet_writer runtime_sim)
