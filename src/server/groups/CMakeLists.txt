find_package(OpenSSL 1.1.1 REQUIRED COMPONENTS Crypto)
find_path(RE2_INCLUDE_DIR re2/re2.h REQUIRED)
find_library(RE2_LIBRARY re2 REQUIRED)

# g++ 12 warns about the inactive alternatives whenever a std::variant is moved.
add_compile_options($<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)

# The state machines and their stored form, which the command also reads without a gateway.
lakestream_library(server_group_state
  SOURCES classic_group.cc consumer_protocol.cc offset_table.cc group.cc assignors.cc consumer_group.cc migration.cc
    group_records.cc group_store.cc group_bytes.cc group_deletion.cc group_memory.cc
  DEPS base kafka_protocol meta runtime server_core
  PRIVATE_DEPS codec codec_compression OpenSSL::Crypto)

lakestream_library(server_groups
  SOURCES group_slot.cc coordinator.cc cached_topics.cc groups_service.cc member_apis.cc offset_apis.cc admin_apis.cc
    feature_api.cc offsets_topic.cc pending_offsets.cc
  DEPS api kafka_records server_cluster server_core server_group_state server_topics server_transactions)
target_include_directories(lakestream_server_groups SYSTEM PRIVATE ${RE2_INCLUDE_DIR})
target_link_libraries(lakestream_server_groups PRIVATE ${RE2_LIBRARY})

lakestream_test(server_group_state
  SOURCES group_test.cc group_memory_test.cc
  DEPS server_group_state runtime_sim)
