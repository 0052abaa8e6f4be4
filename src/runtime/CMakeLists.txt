lakestream_library(runtime
  SOURCES background.cc event.cc frame_cache.cc gate.cc machine.cc random.cc root.cc runtime.cc scratch.cc semaphore.cc signal.cc
    task.cc thread_runtime.cc
  DEPS base Threads::Threads
  PRIVATE_DEPS fmt::fmt)

add_subdirectory(fault)
add_subdirectory(posix)
add_subdirectory(sim)

lakestream_test(runtime OPTIMIZED
  SOURCES coroutine_patterns_test.cc event_test.cc executor_test.cc gate_test.cc runtime_test.cc scratch_test.cc
    frame_cache_test.cc semaphore_test.cc task_test.cc
  DEPS runtime runtime_sim
  LABELS tsan)

lakestream_test(runtime_background SOURCES background_test.cc machine_test.cc DEPS runtime runtime_sim)

lakestream_test(runtime_signal SOURCES signal_test.cc DEPS runtime runtime_sim LABELS tsan)

lakestream_test(runtime_hammer
  SOURCES limited_pool_test.cc thread_hammer_test.cc
  DEPS runtime runtime_sim
  LABELS tsan)

# Shows that a TSan build can fail: its report of a planted race is what makes this test pass.
if(LAKESTREAM_TESTS AND "${CMAKE_CXX_FLAGS}" MATCHES "-fsanitize=thread")
  add_executable(runtime_planted_race planted_race.cc)
  lakestream_link(runtime_planted_race PRIVATE runtime)
  add_test(NAME runtime_planted_race COMMAND runtime_planted_race)
  set_tests_properties(runtime_planted_race PROPERTIES
    LABELS tsan TIMEOUT 60 PASS_REGULAR_EXPRESSION "WARNING: ThreadSanitizer: data race"
    ENVIRONMENT_MODIFICATION "TSAN_OPTIONS=string_append::log_path=stderr;UBSAN_OPTIONS=string_append::log_path=stderr")
endif()
