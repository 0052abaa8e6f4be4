lakestream_library(topic
  SOURCES segment_detour.cc topic_reader.cc committed_filter.cc
  DEPS base kafka_records log_reader runtime)

lakestream_test(topic
  SOURCES topic_reader_test.cc
  DEPS topic meta_memory objstore_memory runtime_sim)

add_subdirectory(cleaning)
