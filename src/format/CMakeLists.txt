find_package(nlohmann_json 3.11 REQUIRED)
lakestream_library(format
  SOURCES backup_pins.cc catalog_keys.cc catalog_records.cc collection_holds.cc collection_records.cc compaction_record.cc companion.cc companion_decoder.cc
    companion_writer.cc deployment_record.cc entry_index.cc file_index.cc index_key.cc json.cc legacy_format.cc log_isolation.cc log_records.cc
    metadata_record.cc packed_numbers.cc row_metadata.cc topic_record.cc wal_object.cc broker_configs.cc log_start_record.cc
    cleaning_record.cc key_segment.cc ledger.cc pack.cc restore_points.cc share_record.cc transaction_records.cc
  DEPS base codec codec_compression
  PRIVATE_DEPS nlohmann_json::nlohmann_json)

lakestream_test(format
  SOURCES catalog_records_test.cc collection_holds_test.cc collection_records_test.cc compaction_record_test.cc companion_test.cc
    companion_fixtures_test.cc deployment_record_test.cc entry_index_test.cc file_index_test.cc fixtures_test.cc
    hardening_test.cc index_key_test.cc json_test.cc log_isolation_test.cc log_records_test.cc metadata_record_test.cc pack_test.cc packed_numbers_test.cc
    restore_points_test.cc row_metadata_test.cc share_record_test.cc topic_record_test.cc wal_object_test.cc
  REPLACES_NEW hardening_test.cc
  DEPS format codec base)

foreach(target catalog_keys catalog_records collection_records compaction_record companion deployment_record entry_index file_index index_key json
    key_segment log_records log_start_record pack row_metadata wal_object)
  lakestream_fuzz(${target} DEPS format codec)
endforeach()
lakestream_fuzz(transaction_records DEPS format codec)
