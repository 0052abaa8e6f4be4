find_package(OpenSSL 3 REQUIRED)
find_library(RE2_LIBRARY re2 REQUIRED)

lakestream_library(mirror
  SOURCES access.cc batches.cc client.cc client_tls.cc comparison.cc configs.cc destination.cc fetcher.cc group_client.cc
    group_copy.cc network.cc partition_copy.cc promotion.cc remedies.cc runner.cc size_limits.cc source.cc topic_kinds.cc
    topics.cc
  DEPS base codec codec_compression format kafka_protocol kafka_records log_catalog log_deployment log_fields log_trim
    log_writer meta model runtime runtime_posix server_core server_net server_quotas server_security topic ${RE2_LIBRARY}
  PRIVATE_DEPS OpenSSL::SSL)

lakestream_fuzz(mirror_batches DEPS mirror)
