include(../PythonTests.cmake)

lakestream_runs(lakestream lakestream-sim)

add_executable(stopped_writer stopped_writer.cc)
lakestream_link(stopped_writer PRIVATE log_lease log_writer meta_lmdb objstore_local runtime)
add_executable(drop_within drop_within.cc)
lakestream_link(drop_within PRIVATE log_deployment)
add_executable(history_client history_client.cc)
lakestream_link(history_client PRIVATE log_deployment sim)

add_test(NAME crash.ledger COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/ledger_test.py)
add_test(NAME crash.history_report COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/history_report_test.py)
add_test(NAME crash.drop_under_leases
  COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/drop_under_leases_test.py $<TARGET_FILE:lakestream>
    $<TARGET_FILE:drop_within>)
add_test(NAME crash.stopped_writer
  COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/stopped_writer_test.py $<TARGET_FILE:lakestream>
    $<TARGET_FILE:stopped_writer>)

set(kill_loop Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/kill_loop.py $<TARGET_FILE:lakestream>)
set(compact_loop Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/compact_loop.py $<TARGET_FILE:lakestream>)
set(history_loop Python3::Interpreter -m testlib.history.history_loop $<TARGET_FILE:history_client>
  $<TARGET_FILE:lakestream-sim>)
# With sanitizers each life of a process takes several times as long.
set(compact 10)
set(history --processes 4 --logs 10 --seconds 15 --stop-every 1.5)
if(CMAKE_CXX_FLAGS MATCHES "-fsanitize")
  set(compact 25)
  set(history --processes 3 --logs 4 --seconds 12 --kill-every 2 --stop-every 3)
endif()
# The gate: fixed seeds, and no check of elapsed time.
add_test(NAME crash.kill_loop COMMAND ${kill_loop} --kills 60 --seed 1)
add_test(NAME crash.compact_loop COMMAND ${compact_loop} --seconds ${compact} --seed 1)
add_test(NAME crash.history_loop COMMAND ${history_loop} ${history} --seed 1 --slack inf)
# The deep tier: longer, on fresh seeds, and calls must meet their deadlines.
add_test(NAME crash.kill_loop_long COMMAND ${kill_loop} --kills 400)
add_test(NAME crash.compact_loop_long COMMAND ${compact_loop} --seconds 60)
add_test(NAME crash.history_loop_long COMMAND ${history_loop} --processes 4 --logs 10 --seconds 45 --stop-every 1.5)

set(slow crash.compact_loop crash.kill_loop crash.stopped_writer crash.history_loop)
set(deep crash.compact_loop_long crash.kill_loop_long crash.history_loop_long)
set_tests_properties(crash.ledger crash.history_report crash.drop_under_leases ${slow} ${deep}
  PROPERTIES ENVIRONMENT PYTHONDONTWRITEBYTECODE=1)
set_tests_properties(${slow} PROPERTIES LABELS slow TIMEOUT 600)
set_tests_properties(${deep} PROPERTIES LABELS deep TIMEOUT 1800)
