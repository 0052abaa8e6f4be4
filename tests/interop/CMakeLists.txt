# The command and a second, Java implementation of the format on the same Oxia and S3 servers.
include(../PythonTests.cmake)

lakestream_runs(lakestream oxia_listing)

add_test(NAME interop.java
  COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/interop_test.py $<TARGET_FILE:lakestream>)
set_tests_properties(interop.java PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 600
  ENVIRONMENT OXIA_LISTING=$<TARGET_FILE:oxia_listing>)
