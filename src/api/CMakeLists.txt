# The public Log API of include/lakestream.
lakestream_library(api
  SOURCES callback_queue.cc result_state.cc scope.cc slab_allocator.cc log_table.cc
    shared_runtime.cc core.cc location.cc handle.cc appender.cc
    record_batch.cc stream_layout.cc log_reads.cc log_lookups.cc log_removal.cc cursor_handle.cc catalog.cc
    cursor.cc log.cc log_storage.cc stream_io.cc
    scan_scheduler.cc topic_batcher.cc topic_scanner.cc topic_watch.cc
  DEPS base bindings kafka_records log_catalog log_cursor log_deployment log_inspect log_isolation log_reader log_trim
    log_upkeep log_writer runtime topic topic_cleaning)
lakestream_large(lakestream_api)

lakestream_test(api
  SOURCES async_test.cc cursor_test.cc embedding_test.cc log_test.cc stream_test.cc topic_batcher_test.cc
    topic_scanner_test.cc
  DEPS api
  LABELS tsan)

# The same suite with its objects in MinIO, as one test so that the server starts once.
if(LAKESTREAM_TESTS)
  add_test(NAME s3.api
    COMMAND Python3::Interpreter -B ${PROJECT_SOURCE_DIR}/tests/servers/with_s3.py -- $<TARGET_FILE:api_test>)
  set_tests_properties(s3.api PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 600)
endif()
