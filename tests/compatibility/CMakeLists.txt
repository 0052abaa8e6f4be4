# Data written by released versions.
find_package(Python3 3.9 REQUIRED COMPONENTS Interpreter)

lakestream_runs(lakestream)

foreach(part Release646c76b SharedRoots)
  add_test(NAME compatibility.${part}
    COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/compatibility_test.py $<TARGET_FILE:lakestream> ${part})
  set_tests_properties(compatibility.${part} PROPERTIES TIMEOUT 300 ENVIRONMENT PYTHONDONTWRITEBYTECODE=1)
endforeach()

lakestream_test(legacy
  SOURCES legacy_test.cc
  DEPS api log_deployment log_fsck log_inspect)
target_compile_definitions(legacy_test PRIVATE LAKESTREAM_COMMAND="$<TARGET_FILE:lakestream>")
