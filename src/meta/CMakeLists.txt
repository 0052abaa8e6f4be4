find_package(OpenSSL 1.1.1 REQUIRED COMPONENTS Crypto)

lakestream_library(meta
  SOURCES checks.cc first_keys.cc follow_changes.cc forwarding.cc page_cursor.cc record_update.cc sequence.cc shard_sessions.cc
    change_file.cc iterators.cc record_ranges.cc scan_digest.cc
  DEPS base runtime
  PRIVATE_DEPS codec fmt::fmt OpenSSL::Crypto)

lakestream_test(meta
  SOURCES follow_changes_test.cc iterators_test.cc meta_rules_test.cc record_ranges_test.cc record_update_test.cc
  DEPS fmt::fmt meta meta_memory runtime_sim)

add_subdirectory(memory)
add_subdirectory(testing)
add_subdirectory(lmdb)
add_subdirectory(journal)
add_subdirectory(oxia)
add_subdirectory(postgres)
add_subdirectory(wrap)

lakestream_fuzz(metadata_keys DEPS meta)
