lakestream_library(server_fetch
  SOURCES fetch_memory.cc fetch_records.cc fetch_service.cc fetch_sessions.cc range_tracker.cc time_search.cc
    fetch_api.cc offset_apis.cc
  DEPS api base codec format kafka_protocol kafka_records log_trim meta runtime server_cluster server_core server_topics)
