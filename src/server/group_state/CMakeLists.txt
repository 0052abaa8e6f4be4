find_package(OpenSSL 1.1.1 REQUIRED COMPONENTS Crypto)
find_path(RE2_INCLUDE_DIR re2/re2.h REQUIRED)
find_library(RE2_LIBRARY re2 REQUIRED)

# The state machines and their stored form, which the command also reads without a gateway.
lakestream_library(server_group_state
  SOURCES classic_group.cc consumer_protocol.cc offset_table.cc group.cc assignors.cc consumer_group.cc migration.cc
    group_records.cc group_store.cc group_bytes.cc group_deletion.cc group_memory.cc group_configs.cc share_group.cc
    share_store.cc group_lag.cc group_partitions.cc group_reset.cc lag_ages.cc stuck_partitions.cc
  DEPS base format kafka_protocol meta runtime server_core topic
  SYSTEM_INCLUDES ${RE2_INCLUDE_DIR}
  PRIVATE_DEPS codec codec_compression OpenSSL::Crypto ${RE2_LIBRARY})

lakestream_test(server_group_state
  SOURCES group_test.cc group_lag_test.cc group_memory_test.cc share_group_test.cc
  DEPS server_group_state runtime_sim)
