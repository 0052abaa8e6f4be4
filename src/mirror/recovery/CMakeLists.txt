lakestream_library(mirror_recovery
  SOURCES former_topic.cc former_topic_sources.cc recovery.cc
  DEPS base format kafka_records log_backup log_catalog log_deployment log_holds log_reader meta_lmdb meta_memory mirror model
    runtime runtime_posix topic)
