find_package(OpenSSL 1.1.1 REQUIRED COMPONENTS Crypto)
find_package(pugixml REQUIRED)
find_package(nlohmann_json 3 REQUIRED)

lakestream_library(objstore_cloud
  SOURCES azure_account.cc azure_client.cc azure_names.cc bucket_url.cc cloud_client.cc gcs_client.cc
    google_credentials.cc listings.cc open_bucket.cc token_client.cc
  DEPS objstore_s3
  PRIVATE_DEPS OpenSSL::Crypto pugixml::pugixml nlohmann_json::nlohmann_json)

lakestream_test(objstore_cloud
  SOURCES azure_names_test.cc bucket_url_test.cc
  DEPS objstore_cloud)
lakestream_fuzz(cloud_response DEPS objstore_cloud)

if(NOT LAKESTREAM_TESTS)
  return()
endif()

# The cases that need a server are one ctest test for each, so that it starts once.
add_executable(objstore_cloud_server_test cloud_conformance_test.cc cloud_faults_test.cc)
lakestream_precompiled(objstore_cloud_server_test test)
lakestream_unity(objstore_cloud_server_test)
lakestream_link(objstore_cloud_server_test PRIVATE objstore_cloud objstore_s3_testing objstore_testing objstore_wrap
  GTest::gtest_main)

set(with_s3 Python3::Interpreter -B ${CMAKE_SOURCE_DIR}/tests/servers/with_s3.py --proxy)
add_test(NAME cloud.client_on_azurite
  COMMAND ${with_s3} --server azurite -- $<TARGET_FILE:objstore_cloud_server_test> --gtest_filter=-Gcs*:Hierarchical*)
add_test(NAME cloud.client_on_fake_gcs
  COMMAND ${with_s3} --server gcs -- $<TARGET_FILE:objstore_cloud_server_test> --gtest_filter=-Azure*:Hierarchical*)
add_test(NAME cloud.client_on_data_lake
  COMMAND ${with_s3} --server data-lake -- $<TARGET_FILE:objstore_cloud_server_test> --gtest_filter=Hierarchical*)
set_tests_properties(cloud.client_on_azurite cloud.client_on_fake_gcs cloud.client_on_data_lake
  PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 600)
