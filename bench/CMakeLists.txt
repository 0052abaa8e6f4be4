find_package(LMDB 0.9.24 REQUIRED)

set(listed append_latency.cc append_load.cc append_throughput.cc batches.cc benchmark.cc catalog.cc catch_up.cc codec.cc
  collection.cc command_process.cc commit_peer.cc compacted_reads.cc companion.cc compaction.cc disk_peer.cc engine.cc
  folder.cc fsck.cc ledger.cc lookup.cc memory.cc null_object_store.cc payloads.cc processes.cc put_rate.cc report.cc
  rounds.cc sequenced_puts.cc surroundings.cc tail_wake.cc wrappers.cc)
lakestream_library(bench
  SOURCES ${listed}
  DEPS base codec codec_compression kafka_records format runtime runtime_posix objstore meta log_catalog
    log_compactor log_deployment log_fsck log_gc log_lease log_reader log_writer
  PRIVATE_DEPS meta_lmdb meta_memory meta_wrap objstore_local objstore_memory objstore_wrap
    parquet_plain_arrow parquet_writer fmt::fmt)
target_include_directories(lakestream_bench PUBLIC ${PROJECT_SOURCE_DIR})
set_source_files_properties(surroundings.cc PROPERTIES
  COMPILE_DEFINITIONS "LAKESTREAM_VERSION=\"${PROJECT_VERSION}\";LAKESTREAM_LMDB_VERSION=\"${LMDB_VERSION}\"")

# The revision is that of the build, not that of the day on which the tree was configured.
set(revision ${CMAKE_CURRENT_BINARY_DIR}/generated/revision.inc)
add_custom_target(bench_revision
  COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR} -DOUTPUT=${revision}
    -P ${PROJECT_SOURCE_DIR}/cmake/WriteRevision.cmake
  BYPRODUCTS ${revision})
add_dependencies(lakestream_bench bench_revision)
target_include_directories(lakestream_bench PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/generated)

# All other files here are found by glob. Their benchmarks register themselves (see Registration in benchmark.h) and
# nothing references them, hence an object library.
file(GLOB registered CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.cc)
list(FILTER registered EXCLUDE REGEX "_test[.]cc$")
list(REMOVE_ITEM registered ${listed} main.cc python_peer.cc)
add_library(lakestream_bench_registered OBJECT ${registered})
lakestream_precompiled(lakestream_bench_registered std)
lakestream_link(lakestream_bench_registered PUBLIC api bench export export_baseline fmt::fmt)

add_executable(lakestream-bench main.cc)
lakestream_precompiled(lakestream-bench std)
lakestream_link(lakestream-bench PRIVATE bench_registered)
lakestream_link_fastest_first(lakestream-bench)

lakestream_test(bench
  SOURCES bench_test.cc report_test.cc
  DEPS bench_registered meta_memory
  TIMEOUT 300)
if(LAKESTREAM_TESTS)
  target_compile_definitions(bench_test PRIVATE LAKESTREAM_COMMAND="$<TARGET_FILE:lakestream>")
  lakestream_runs(lakestream lakestream-bench)
endif()
