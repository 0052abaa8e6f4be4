find_package(xxHash REQUIRED)

lakestream_library(meta_journal
  SOURCES copy_folder.cc holder_lease.cc journal.cc journal_entry.cc journal_metadata_store.cc journal_opener.cc
    journal_writer.cc lmdb_working_copy.cc replayer.cc snapshots.cc takeover.cc
  DEPS base meta objstore objstore_wrap runtime
  PRIVATE_DEPS codec codec_compression meta_lmdb runtime_posix fmt::fmt xxHash::xxhash)

# A journal has one shard, like PostgreSQL, and these conformance cases need two.
lakestream_test(meta_journal
  SOURCES journal_entry_test.cc journal_store_test.cc journal_test.cc takeover_sim_test.cc
  DEPS meta_journal codec meta_conformance objstore_memory objstore_wrap runtime_sim
  EXCEPT *.WrongPartition* *.ReadBatchOverSeveralPartitions/* *.RangeWithoutAPartitionCoversEveryShard/*
    *.OneKeyInTwoShardsIsTwoRecords/* *.CloseRemovesEphemeralRecordsBeforeItReturns/*)

lakestream_fuzz(journal_entry DEPS meta_journal codec xxHash::xxhash
  ALONE journal_entry.cc ALONE_DEPS base codec xxHash::xxhash)
