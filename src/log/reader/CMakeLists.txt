lakestream_library(log_reader
  SOURCES background_tasks.cc cache_budget.cc compacted_file_cache.cc compacted_files.cc compacted_part.cc
    extent_cache.cc hidden_pages.cc log_index.cc log_reader.cc log_scan.cc log_watch.cc missing_object.cc next_turns.cc
    pack_reader.cc part_source.cc raw_part.cc scan_history.cc stable_offset.cc
    read_ahead.cc segment_reader.cc staged_object_store.cc time_seek.cc wal_directory_cache.cc wal_object_cache.cc
  DEPS base format log_fields log_staging meta model objstore parquet runtime)

lakestream_test(log_reader
  SOURCES compacted_cache_test.cc compacted_fixtures_test.cc compacted_read_test.cc compacted_rules_test.cc
    entry_metadata_test.cc fetch_cost_test.cc legacy_read_test.cc log_reader_test.cc read_many_test.cc tail_test.cc
    time_seek_test.cc catch_up_test.cc replay_test.cc wal_directory_cache_test.cc wal_object_cache_test.cc
  DEPS log_reader meta_memory objstore_memory objstore_wrap parquet_writer runtime_sim)
