find_package(CLI11 2.1 REQUIRED)

lakestream_library(cli
  SOURCES append_report.cc append_window.cc batch_assembler.cc byte_source.cc command_thread.cc cost_tree.cc
    description_output.cc entry_text.cc environment.cc line_splitter.cc progress.cc stop_signals.cc tree_text.cc
    wake_fd.cc
    commands/append.cc commands/backup.cc commands/bench.cc commands/compact.cc
    commands/completion.cc commands/cost.cc commands/fsck.cc commands/gc.cc
    commands/inspect.cc commands/inspect_batch.cc commands/inspect_compacted.cc commands/read.cc commands/retain.cc commands/run.cc commands/stream.cc
    commands/stream_change.cc commands/trim.cc commands/version.cc
  DEPS base bench bindings codec kafka_records parquet runtime runtime_posix format log_backup log_catalog log_compactor log_deployment
    log_fsck log_gc log_inspect log_isolation log_upkeep metrics model
  PRIVATE_DEPS fmt::fmt cli_arguments)
# CLI11 takes twice as long to compile with optimization, and runs once. Of each instance of a template the linker keeps
# the first that it meets, so this library has to come after the others: else all of them get an unoptimized std::string.
lakestream_library(cli_arguments
  SOURCES argument_values.cc arguments.cc commands/help.cc output.cc time_argument.cc
  DEPS base codec codec_compression metrics_address runtime
  PRIVATE_DEPS CLI11::CLI11 fmt::fmt)
if(LAKESTREAM_FUZZ)
  # There it runs ten thousand times, and half of its time would go into UBSan's checks of CLI11.
  set_source_files_properties(arguments.cc PROPERTIES COMPILE_OPTIONS "-O2;-fno-sanitize=undefined")
else()
  set_source_files_properties(arguments.cc PROPERTIES COMPILE_OPTIONS -O0)
endif()
# Its options are others than those of the precompiled headers.
set_source_files_properties(arguments.cc PROPERTIES SKIP_PRECOMPILE_HEADERS ON)
set_source_files_properties(commands/version.cc PROPERTIES
  COMPILE_DEFINITIONS LAKESTREAM_VERSION="${PROJECT_VERSION}")

add_executable(lakestream main.cc)
target_link_libraries(lakestream PRIVATE lakestream_cli fmt::fmt)
install(TARGETS lakestream RUNTIME)

lakestream_test(cli
  SOURCES append_report_test.cc arguments_test.cc batch_assembler_test.cc cost_tree_test.cc counted_test.cc entry_text_test.cc line_splitter_test.cc
    time_argument_test.cc tree_text_test.cc commands/retain_test.cc
  DEPS cli)

lakestream_fuzz(arguments DEPS cli
  ALONE commands/completion.cc ALONE_DEPS cli_arguments fmt::fmt)
lakestream_fuzz(line_splitter DEPS cli ALONE line_splitter.cc ALONE_DEPS base)
