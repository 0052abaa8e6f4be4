# The simulator: the real engine in a seeded world, and what must be true of every run.
find_package(CLI11 2.1 REQUIRED)

# An object library: properties, probes and scenarios register themselves, and nothing names them.
add_library(lakestream_sim OBJECT
  arguments.cc catalog_call.cc catalog_change.cc catalog_clients.cc client_chance.cc clients.cc collection_clients.cc compaction_clients.cc damaged_reads.cc final_record.cc heartbeat_sessions.cc
  history.cc history_text.cc judge_history.cc log_change.cc near_metadata_store.cc object_entries.cc object_watch.cc payload.cc plan.cc process.cc run.cc space.cc trace_text.cc troubles.cc
  world.cc mutants/catalog.cc mutants/checks.cc mutants/collection.cc mutants/compaction.cc mutants/index_puts.cc mutants/leases.cc mutants/lost_answers.cc
  mutants/mutant.cc mutants/objects.cc mutants/order.cc mutants/reads.cc mutants/space.cc mutants/trims.cc probes/catalog_probes.cc probes/collection_probes.cc probes/compaction_probes.cc
  probes/fault_probes.cc probes/history_probes.cc probes/probe.cc probes/section_probes.cc
  properties/foreign_objects_stay.cc properties/holds_stop_deletions.cc properties/name_view.cc
  properties/needed_objects_stay.cc properties/retention_keeps.cc properties/space_comes_back.cc properties/space_converges.cc
  properties/waits_are_kept.cc properties/acknowledged_while_young.cc properties/always_readable.cc properties/compaction_comes_to_rest.cc
  properties/compaction_record_swapped.cc properties/hard_trim_keeps.cc properties/keys_stay_gone.cc
  properties/log_view.cc properties/named_files_stay.cc properties/one_installer.cc properties/parquet_stays.cc
  properties/rows_are_entries.cc properties/young_records_stay.cc properties/behind_a_failure.cc properties/call_order.cc
  properties/catalog_view.cc properties/comes_to_rest.cc properties/configs_are_swapped.cc properties/contiguity.cc
  properties/creation_times.cc properties/deleted_without_leases.cc properties/drop_leaves_nothing.cc
  properties/dropped_before_deleted.cc properties/dropped_stays_dropped.cc properties/durable_acknowledgement.cc
  properties/ids_used_once.cc properties/layout_only_grows.cc properties/listings_are_whole.cc
  properties/one_stream_of_a_name.cc
  properties/registry_agrees.cc properties/fence_is_noticed.cc properties/greatest_key_stays.cc properties/isolated_share_nothing.cc
  properties/lease_outlives_changes.cc properties/marker_never_back.cc properties/memory_is_bounded.cc properties/monotonic_readers.cc
  properties/names_unique.cc properties/no_false_alarm.cc properties/no_phantom.cc
  properties/no_write_after_deletion.cc properties/nothing_corrupt.cc properties/one_value_per_offset.cc
  properties/property.cc properties/published_while_young.cc properties/real_offsets.cc properties/real_time_order.cc
  properties/right_partitions.cc properties/sums.cc properties/tails_wake.cc properties/trims_are_seen.cc
  properties/trims_move_on.cc properties/write_under_lease.cc scenarios/appends.cc scenarios/calm.cc
  scenarios/catalog.cc scenarios/catalog_races.cc scenarios/checks.cc scenarios/compact.cc scenarios/compact_append.cc scenarios/compactor_pauses.cc scenarios/day.cc scenarios/day_with_a_stuck_log.cc
  scenarios/delete_during_install.cc scenarios/hard_trim_gap.cc scenarios/trimmed_reads.cc scenarios/two_compactors.cc scenarios/deletions.cc scenarios/drops.cc scenarios/fence_races.cc
  scenarios/fences.cc scenarios/gc_cut_listing.cc scenarios/gc_paused_compactor.cc scenarios/gc_paused_writer.cc
  scenarios/growth.cc scenarios/isolated_logs.cc scenarios/lost_registrations.cc scenarios/late_answers.cc
  scenarios/lost_sessions.cc scenarios/many_logs.cc scenarios/parked.cc scenarios/pauses.cc
  scenarios/retention_compact.cc scenarios/suspend_gc.cc scenarios/tails.cc scenarios/tight_memory.cc
  scenarios/trims.cc scenarios/two_collectors.cc)
target_include_directories(lakestream_sim PUBLIC ${CMAKE_SOURCE_DIR})
lakestream_link(lakestream_sim PUBLIC base format model log_catalog log_compactor log_fsck log_gc log_holds log_isolation
  log_lease log_reader log_retention log_trim log_writer
  meta_memory meta_wrap objstore_memory objstore_wrap parquet runtime runtime_sim fmt::fmt CLI11::CLI11)
set_source_files_properties(arguments.cc PROPERTIES COMPILE_OPTIONS -O0 SKIP_PRECOMPILE_HEADERS ON)
lakestream_precompiled(lakestream_sim std)

add_executable(lakestream-sim main.cc)
target_link_libraries(lakestream-sim PRIVATE lakestream_sim)

lakestream_test(sim
  SOURCES history_text_test.cc judges_test.cc stores_test.cc trace_test.cc probes/collection_probe_cases.cc probes/compaction_probe_cases.cc probes/fault_probe_cases.cc probes/probe_cases.cc
    properties/append_cases.cc properties/catalog_cases.cc properties/collection_cases.cc properties/compaction_cases.cc properties/read_cases.cc properties/space_cases.cc testing/made_history.cc
  DEPS sim TIMEOUT 300)

if(LAKESTREAM_TESTS)
  # A short fixed range, in which every rare state is reached, and another one twice. With sanitizers a run takes
  # thirty times as long; its trace is compared with that of the release build (tools/ci.py).
  if(CMAKE_CXX_FLAGS MATCHES "-fsanitize")
    add_test(NAME sim.seeds COMMAND lakestream-sim --seeds 1..1)
  else()
    add_test(NAME sim.seeds COMMAND lakestream-sim --seeds 1..40 --require-probes)
    add_test(NAME sim.twice COMMAND lakestream-sim --seeds 1001..1008 --twice)
    # With sanitizers a day takes minutes, in which they see nothing that shorter runs do not show them.
    add_test(NAME sim.day COMMAND lakestream-sim --scenario day --seeds 1..2)
    add_test(NAME sim.day_with_a_stuck_log COMMAND lakestream-sim --scenario day_with_a_stuck_log --seeds 1..2)
    set_tests_properties(sim.twice sim.day sim.day_with_a_stuck_log PROPERTIES TIMEOUT 300)
  endif()
  set_tests_properties(sim.seeds PROPERTIES TIMEOUT 300)
endif()
