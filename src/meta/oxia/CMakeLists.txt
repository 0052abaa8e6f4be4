find_package(GrpcCore REQUIRED)
lakestream_require_declared(gRPC 1.51 ${GrpcCore_INCLUDE_DIR} grpc/support/log.h gpr_set_log_function)
lakestream_require_declared(gRPC 1.51 ${GrpcCore_INCLUDE_DIR} grpc/grpc_security.h grpc_insecure_credentials_create)
find_package(xxHash REQUIRED)

lakestream_library(meta_oxia
  SOURCES grpc_transport.cc wire.cc rpc_error.cc oxia_url.cc shard_map.cc
    shard_directory.cc witness.cc shard_writer.cc change_hints.cc notification_stream.cc shard_session.cc client.cc
    orphans.cc session.cc requests.cc sequenced_puts.cc oxia_metadata_store.cc
  DEPS meta
  PRIVATE_DEPS codec xxHash::xxhash -ldl)
target_include_directories(lakestream_meta_oxia SYSTEM PRIVATE ${GrpcCore_INCLUDE_DIR})
target_compile_definitions(lakestream_meta_oxia PRIVATE LAKESTREAM_GRPC_LIBRARY="${GrpcCore_SONAME}")

if(NOT LAKESTREAM_TESTS)
  return()
endif()

# Each run is one ctest test, so that the server starts once.
add_executable(meta_oxia_server_test oxia_conformance_test.cc)
lakestream_precompiled(meta_oxia_server_test test)
lakestream_link(meta_oxia_server_test PRIVATE meta_oxia meta_conformance GTest::gtest_main)

set(with_oxia Python3::Interpreter -B ${CMAKE_SOURCE_DIR}/tests/servers/with_oxia.py)
set(suite $<TARGET_FILE:meta_oxia_server_test>)
set(need_two_shards
  *.WrongPartition*:*.ReadBatchOverSeveralPartitions/*:*.RangeWithoutAPartitionCoversEveryShard/*
  *.OneKeyInTwoShardsIsTwoRecords/*:*.CloseRemovesEphemeralRecordsBeforeItReturns/*)
list(JOIN need_two_shards ":" need_two_shards)
add_test(NAME oxia.conformance_1_shard COMMAND ${with_oxia} --shards 1 -- ${suite} --gtest_filter=-${need_two_shards})
add_test(NAME oxia.conformance_4_shards COMMAND ${with_oxia} --shards 4 -- ${suite})
add_test(NAME oxia.conformance_3_replicas COMMAND ${with_oxia} --shards 3 --cluster -- ${suite})
set_tests_properties(oxia.conformance_1_shard oxia.conformance_4_shards oxia.conformance_3_replicas
  PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 600)
