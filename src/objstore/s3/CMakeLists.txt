find_package(OpenSSL 1.1.1 REQUIRED COMPONENTS Crypto)
find_package(pugixml REQUIRED)
find_package(nlohmann_json 3 REQUIRED)

lakestream_library(objstore_s3
  SOURCES aws_config.cc aws_endpoints.cc bucket_client.cc bucket_list.cc bucket_read.cc bucket_store.cc
    credential_cache.cc credential_chain.cc credential_json.cc credential_process.cc
    part_upload.cc s3_checksum.cc s3_client.cc s3_error.cc s3_leftovers.cc s3_object.cc
    s3_object_store.cc s3_probe.cc s3_upload.cc s3_url.cc s3_xml.cc sigv4.cc url_parts.cc
  DEPS http objstore
  PRIVATE_DEPS runtime_posix OpenSSL::Crypto pugixml::pugixml nlohmann_json::nlohmann_json)

lakestream_test(objstore_s3
  SOURCES aws_config_test.cc credential_cache_test.cc sigv4_test.cc
  DEPS objstore_s3)
lakestream_fuzz(s3_response DEPS objstore_s3)

if(NOT LAKESTREAM_TESTS)
  return()
endif()

lakestream_library(objstore_s3_testing
  SOURCES testing/test_server.cc
  DEPS objstore_s3
  PRIVATE_DEPS nlohmann_json::nlohmann_json)

# The cases that need a server are one ctest test, so that the server starts once.
add_executable(objstore_s3_server_test credential_chain_test.cc s3_conformance_test.cc s3_faults_test.cc
  s3_features_test.cc)
lakestream_precompiled(objstore_s3_server_test test)
lakestream_unity(objstore_s3_server_test)
lakestream_link(objstore_s3_server_test PRIVATE objstore_s3_testing objstore_testing objstore_wrap GTest::gtest_main)

set(with_s3 Python3::Interpreter -B ${CMAKE_SOURCE_DIR}/tests/servers/with_s3.py)
add_test(NAME s3.client_on_minio COMMAND ${with_s3} --proxy -- $<TARGET_FILE:objstore_s3_server_test>)
add_test(NAME s3.conformance_on_versitygw_tls
  COMMAND ${with_s3} --server versitygw -- $<TARGET_FILE:objstore_s3_server_test> --gtest_filter=S3/*)
set_tests_properties(s3.client_on_minio s3.conformance_on_versitygw_tls PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 600)
set_tests_properties(s3.conformance_on_versitygw_tls PROPERTIES LABELS deep)
