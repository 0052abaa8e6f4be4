lakestream_library(server_core
  SOURCES endpoint.cc settings.cc request_context.cc request_header.cc router.cc
  DEPS base codec kafka_protocol runtime)
