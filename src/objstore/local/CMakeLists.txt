lakestream_library(objstore_local
  SOURCES checked_read.cc empty_directories.cc direct_io.cc directory_cache.cc list_files.cc local_files.cc local_object_store.cc
    huge_page_pool.cc object_checksum.cc stored_checksum.cc temp_file.cc
  DEPS objstore runtime_posix
  PRIVATE_DEPS codec fmt::fmt)

if(LAKESTREAM_TESTS)
  add_executable(objstore_local_driver local_test_driver.cc)
  target_link_libraries(objstore_local_driver PRIVATE lakestream_objstore_local)
  lakestream_test(objstore_local
    SOURCES checked_read_test.cc local_object_store_test.cc local_sync_test.cc object_checksum_test.cc
      huge_page_pool_test.cc local_turns_test.cc
    DEPS objstore_local runtime_sim codec)
  add_dependencies(objstore_local_test objstore_local_driver)
  target_compile_definitions(objstore_local_test PRIVATE
    LAKESTREAM_LOCAL_DRIVER="$<TARGET_FILE:objstore_local_driver>")
endif()

lakestream_fuzz(stored_checksum DEPS objstore_local)
