# What goes wrong outside the process, done for real; docs/reference/limits.md is the table.
include(../PythonTests.cmake)

lakestream_runs(lakestream)

lakestream_preloaded(fault_clock shifted_clock.cc)

# With sanitizers each life of a process takes several times as long.
set(flips 300)
set(every 1)
if(CMAKE_CXX_FLAGS MATCHES "-fsanitize")
  set(flips 30)
  set(every 13)
endif()

foreach(part Disk Deployment Files Bits Clock)
  add_test(NAME faults.${part}
    COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/faults_test.py $<TARGET_FILE:lakestream> ${part})
  set_tests_properties(faults.${part} PROPERTIES TIMEOUT 1200
    ENVIRONMENT "PYTHONDONTWRITEBYTECODE=1;LAKESTREAM_CLOCK=$<TARGET_FILE:fault_clock>;LAKESTREAM_FLIPS=${flips};LAKESTREAM_FLIP_EVERY=${every}")
endforeach()

add_test(NAME faults.Hosts
  COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/hosts_test.py $<TARGET_FILE:lakestream>)
set_tests_properties(faults.Hosts PROPERTIES TIMEOUT 600 ENVIRONMENT PYTHONDONTWRITEBYTECODE=1)
if(CMAKE_CXX_FLAGS MATCHES "-fsanitize")
  set_property(TEST faults.Hosts APPEND PROPERTY ENVIRONMENT LAKESTREAM_SANITIZED=1)
endif()
