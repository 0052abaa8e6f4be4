lakestream_library(topic
  SOURCES topic_reader.cc
  DEPS base log_reader runtime)

lakestream_test(topic
  SOURCES topic_reader_test.cc
  DEPS topic meta_memory objstore_memory runtime_sim)
