# The Oxia client and the engine against real Oxia servers. The conformance suite is in src/meta/oxia.
include(../PythonTests.cmake)

lakestream_runs(lakestream lakestream-sim history_client api_test)

add_executable(oxia_driver oxia_driver.cc)
lakestream_precompiled(oxia_driver test)
lakestream_link(oxia_driver PRIVATE meta_oxia GTest::gtest)

set(python Python3::Interpreter -B)
set(here ${CMAKE_CURRENT_SOURCE_DIR})
set(fault_loop ${python} ${here}/fault_loop.py $<TARGET_FILE:lakestream> $<TARGET_FILE:history_client>
  $<TARGET_FILE:lakestream-sim>)
add_test(NAME oxia.client COMMAND ${python} ${here}/client_test.py $<TARGET_FILE:oxia_driver>)
add_test(NAME oxia.failed_shard
  COMMAND ${python} ${here}/failed_shard_test.py $<TARGET_FILE:oxia_driver> $<TARGET_FILE:lakestream>)
add_test(NAME oxia.splits COMMAND ${python} ${here}/split_test.py $<TARGET_FILE:oxia_driver> $<TARGET_FILE:lakestream>)
set(divergence ${python} ${here}/divergence_test.py $<TARGET_FILE:oxia_driver>)
add_test(NAME oxia.divergence COMMAND ${divergence} Witness)
add_test(NAME oxia.divergence_long COMMAND ${divergence} RepairDeep ElectionsDeep)
add_test(NAME oxia.api COMMAND ${python} ${here}/api_suite.py $<TARGET_FILE:api_test>)
add_test(NAME oxia.fault_loop COMMAND ${fault_loop} --seed 1 --faults kill_coordinator kill_leader)
add_test(NAME oxia.fault_loop_long COMMAND ${fault_loop} --rounds 3)
set_tests_properties(oxia.client oxia.failed_shard oxia.splits oxia.divergence oxia.api oxia.fault_loop
  PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 600 LABELS slow)
set_tests_properties(oxia.failed_shard PROPERTIES PROCESSORS 2)
set_tests_properties(oxia.divergence oxia.divergence_long PROPERTIES ENVIRONMENT LAKESTREAM=$<TARGET_FILE:lakestream>)
set_tests_properties(oxia.fault_loop_long oxia.divergence_long PROPERTIES SKIP_RETURN_CODE 77 TIMEOUT 1800 LABELS deep)
# TSan cannot tell gRPC's calls of OpenSSL from ours, so it ignores libraries only in tests that use gRPC with TLS.
set_tests_properties(oxia.client PROPERTIES
  ENVIRONMENT_MODIFICATION TSAN_OPTIONS=string_append::ignore_noninstrumented_modules=1)
