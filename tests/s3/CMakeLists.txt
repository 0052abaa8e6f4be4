# The command against a real S3 server.
include(../PythonTests.cmake)

lakestream_runs(lakestream lakestream-sim history_client)

set(python Python3::Interpreter -B)
add_test(NAME s3.deployment COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/deployment_test.py $<TARGET_FILE:lakestream>)
add_test(NAME s3.history_loop
  COMMAND ${python} ${CMAKE_SOURCE_DIR}/tests/servers/with_s3.py --
    $<TARGET_FILE:Python3::Interpreter> -B -m testlib.history.history_loop
    $<TARGET_FILE:history_client> $<TARGET_FILE:lakestream-sim>
    --s3 --seed 1 --slack inf --processes 3 --logs 4 --seconds 8)
set_tests_properties(s3.deployment s3.history_loop PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 600 LABELS slow)

function(s3_test file timeout label)
  foreach(class IN LISTS ARGN)
    add_test(NAME s3.${class} COMMAND ${python} ${CMAKE_CURRENT_SOURCE_DIR}/${file} $<TARGET_FILE:lakestream> ${class})
    set_tests_properties(s3.${class} PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT ${timeout} LABELS ${label})
  endforeach()
endfunction()
s3_test(integrity_test.py 600 slow HonoredChecksums IgnoredCrc32c IgnoredChecksums)
s3_test(integrity_test.py 1200 deep SeaweedfsDeep)
s3_test(quirks_test.py 600 slow ServerQuirks CredentialSources)
s3_test(quirks_test.py 1200 deep SlowServerDeep)
