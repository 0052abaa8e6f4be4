add_subdirectory(format)

lakestream_library(iceberg
  SOURCES data_writer.cc file_catalog.cc rest_catalog.cc rest_client.cc row_retention.cc snapshot_expiry.cc
    table.cc table_commit.cc table_files.cc table_storage.cc
    delete_files.cc file_merge.cc live_misfits.cc table_target.cc upkeep.cc upserts.cc
    column_changes.cc column_names.cc file_rewrite.cc live_rows.cc partition_writer.cc table_rebuild.cc
  DEPS export http iceberg_format log_cursor objstore_s3 topic_cleaning
  PRIVATE_DEPS fmt::fmt runtime_posix)

add_subdirectory(admin)

lakestream_test(iceberg
  SOURCES delete_files_test.cc snapshot_expiry_test.cc table_commit_test.cc table_history_test.cc
  DEPS iceberg meta_memory objstore_memory runtime_sim
  EXCEPT DeleteFilesDeep.*)
if(LAKESTREAM_TESTS)
  add_test(NAME iceberg.many_position_deletes COMMAND iceberg_test --gtest_filter=DeleteFilesDeep.*)
  set_tests_properties(iceberg.many_position_deletes PROPERTIES LABELS deep TIMEOUT 3600)
  add_test(NAME iceberg.three_days_of_commits_each_minute COMMAND iceberg_test --gtest_filter=*LevelOffAfterADay)
  set_tests_properties(iceberg.three_days_of_commits_each_minute PROPERTIES LABELS deep TIMEOUT 3600
    ENVIRONMENT LAKESTREAM_TEST_COMMIT_MINUTES=1)
endif()
