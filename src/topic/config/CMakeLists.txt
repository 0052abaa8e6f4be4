lakestream_library(topic_config
  SOURCES deletion_preview.cc property_text.cc
  DEPS base format log_deployment log_retention log_upkeep model runtime)
