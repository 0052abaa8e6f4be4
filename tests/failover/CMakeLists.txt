# Stock clients of several releases keep running while gateways come and go.
include(../PythonTests.cmake)

lakestream_runs(lakestream)
lakestream_python_tests(failover ENVIRONMENT LAKESTREAM=$<TARGET_FILE:lakestream>)

set(rules ${PROJECT_SOURCE_DIR}/src/server/groups/commit_rules)
set(mutants ${CMAKE_COMMAND} -E env PYTHONPATH=${PROJECT_SOURCE_DIR}/tests
  ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/commit_mutants.py)
add_custom_command(OUTPUT mutated.cc COMMAND ${mutants} write mutated.cc DEPENDS commit_mutants.py ${rules}.cc)
add_executable(commit_mutants ${rules}_test.cc ${CMAKE_CURRENT_BINARY_DIR}/mutated.cc)
lakestream_precompiled(commit_mutants test)
lakestream_link(commit_mutants PRIVATE base GTest::gtest_main)
add_test(NAME commit_mutants COMMAND ${mutants} run $<TARGET_FILE:commit_mutants>)
