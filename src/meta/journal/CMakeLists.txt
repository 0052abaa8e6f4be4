find_package(xxHash REQUIRED)

lakestream_library(meta_journal
  SOURCES copy_folder.cc holder_lease.cc journal.cc journal_admin.cc journal_entry.cc journal_healer.cc
    journal_metadata_store.cc journal_opener.cc journal_recovery.cc journal_writer.cc lmdb_working_copy.cc replayer.cc
    snapshots.cc takeover.cc
  DEPS base meta objstore objstore_wrap runtime
  PRIVATE_DEPS codec codec_compression meta_lmdb runtime_posix fmt::fmt xxHash::xxhash)

# A journal has one shard, like PostgreSQL, and these conformance cases need two.
set(sharded_cases *.WrongPartition* *.ReadBatchOverSeveralPartitions/* *.RangeWithoutAPartitionCoversEveryShard/*
  *.OneKeyInTwoShardsIsTwoRecords/* *.CloseRemovesEphemeralRecordsBeforeItReturns/*)
lakestream_test(meta_journal
  SOURCES journal_entry_test.cc journal_store_test.cc journal_test.cc takeover_sim_test.cc
  DEPS meta_journal codec meta_conformance objstore_cloud objstore_memory objstore_wrap runtime_sim
  EXCEPT ${sharded_cases})

# The conformance suite again with the journal in MinIO, as one test so that the server starts once.
if(LAKESTREAM_TESTS)
  list(JOIN sharded_cases ":" sharded_cases)
  add_test(NAME s3.journal_conformance
    COMMAND Python3::Interpreter -B ${PROJECT_SOURCE_DIR}/tests/servers/with_s3.py --
      $<TARGET_FILE:meta_journal_test> --gtest_filter=Journal/*-${sharded_cases})
  set_tests_properties(s3.journal_conformance PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 600)
endif()

lakestream_fuzz(journal_entry DEPS meta_journal codec xxHash::xxhash
  ALONE journal_entry.cc ALONE_DEPS base codec xxHash::xxhash)
