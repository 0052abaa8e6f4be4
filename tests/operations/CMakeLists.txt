# The command on real Oxia and S3 servers, and the doctor.
include(../PythonTests.cmake)

lakestream_runs(lakestream fault_clock)

foreach(name doctor oxia)
  add_test(NAME operations.${name}
    COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/${name}_test.py $<TARGET_FILE:lakestream>)
  set_tests_properties(operations.${name} PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 600
    ENVIRONMENT "LAKESTREAM_CLOCK=$<TARGET_FILE:fault_clock>")
endforeach()
# It uses gRPC with TLS; see tests/oxia.
set_tests_properties(operations.oxia PROPERTIES
  ENVIRONMENT_MODIFICATION TSAN_OPTIONS=string_append::ignore_noninstrumented_modules=1)
