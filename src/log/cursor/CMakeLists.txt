find_package(roaring REQUIRED)

lakestream_library(log_cursor
  SOURCES cursor_record.cc cursor_store.cc offset_set.cc
  DEPS base codec format log_lease meta runtime
  PRIVATE_DEPS codec_compression roaring::roaring)

lakestream_test(log_cursor
  SOURCES cursor_record_test.cc cursor_store_test.cc offset_set_test.cc
  DEPS log_cursor meta_memory meta_wrap runtime_sim)

lakestream_fuzz(cursor_record DEPS log_cursor)
