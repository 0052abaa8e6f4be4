# Deployments on a real PostgreSQL server. The conformance suite is in src/meta/postgres.
include(../PythonTests.cmake)

lakestream_runs(lakestream lakestream-sim history_client api_test fault_clock)
lakestream_python_tests(postgres ENVIRONMENT LAKESTREAM=$<TARGET_FILE:lakestream>
  LAKESTREAM_CLOCK=$<TARGET_FILE:fault_clock>)

set(python Python3::Interpreter -B)
set(fault_loop ${python} ${CMAKE_CURRENT_SOURCE_DIR}/history_faults.py $<TARGET_FILE:lakestream>
  $<TARGET_FILE:history_client> $<TARGET_FILE:lakestream-sim>)
set(api_suite ${python} ${CMAKE_CURRENT_SOURCE_DIR}/api_cases.py $<TARGET_FILE:api_test>)
add_test(NAME postgres.api COMMAND ${api_suite} --every 6)
add_test(NAME postgres.api_all COMMAND ${api_suite})
add_test(NAME postgres.fault_loop COMMAND ${fault_loop} --seed 1 --faults cut_connections kill_server)
add_test(NAME postgres.fault_loop_long COMMAND ${fault_loop} --rounds 3)
set_tests_properties(postgres.api postgres.fault_loop PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 600 LABELS slow)
set_tests_properties(postgres.api_all postgres.fault_loop_long PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 1800 LABELS deep)

add_executable(postgres_bench postgres_bench.cc)
lakestream_precompiled(postgres_bench std)
lakestream_link(postgres_bench PRIVATE meta_postgres fmt::fmt)
