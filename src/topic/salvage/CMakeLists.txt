lakestream_library(topic_salvage
  SOURCES lost_sections.cc open_transactions.cc salvage.cc salvage_targets.cc
  DEPS base format kafka_records log_catalog log_deployment log_fields log_holds log_reader log_writer meta objstore runtime)
