# The scripts, and run.sh as its users start it. None of these depends on the compiler.
if(NOT CMAKE_BUILD_TYPE STREQUAL "Release")
  return()
endif()

add_test(NAME Scripts.Lint COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/lint_test.sh)
add_test(NAME Scripts.CachedCompile COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/cached_compile_test.sh ${PROJECT_SOURCE_DIR})
add_test(NAME Scripts.Setup COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/setup_test.sh)
set_tests_properties(Scripts.Setup PROPERTIES SKIP_RETURN_CODE 77)
add_test(NAME Scripts.Fuzz COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/fuzz_test.py)
set_tests_properties(Scripts.Fuzz PROPERTIES ENVIRONMENT PYTHONPATH=${PROJECT_SOURCE_DIR}/tools)

if(TARGET lakestream)
  lakestream_runs(lakestream)
  add_test(NAME Scripts.Run COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run_test.sh $<TARGET_FILE:lakestream>)
  set_tests_properties(Scripts.Run PROPERTIES TIMEOUT 600 LABELS slow)
endif()
