find_package(LMDB 0.9.24 REQUIRED)
find_package(xxHash REQUIRED)

lakestream_library(meta_lmdb
  SOURCES change_hub.cc change_page.cc file_system.cc lmdb_copy.cc lmdb_environment.cc lmdb_map.cc lmdb_metadata_store.cc lmdb_session.cc
          lmdb_txn.cc lmdb_writer.cc process_identity.cc session_locks.cc snapshot_reads.cc store_check.cc
          store_digest.cc stored_record.cc write_txn.cc mapped_pages.cc lmdb_snapshot.cc no_sync_mark.cc lmdb_ranges.cc
  DEPS meta base codec runtime runtime_posix
  PRIVATE_DEPS fmt::fmt LMDB::LMDB xxHash::xxhash)

lakestream_test(meta_lmdb
  SOURCES change_page_test.cc lmdb_conformance_test.cc lmdb_copy_test.cc lmdb_open_test.cc lmdb_read_test.cc
          lmdb_session_test.cc lmdb_writer_test.cc store_check_test.cc store_digest_test.cc stored_record_test.cc
          mapped_pages_test.cc testing/lmdb_test_main.cc testing/lmdb_test_util.cc
  DEPS meta_lmdb meta_conformance fmt::fmt LMDB::LMDB
  NO_MAIN)

lakestream_fuzz(stored_record DEPS meta_lmdb ALONE stored_record.cc ALONE_DEPS base codec fmt::fmt)
