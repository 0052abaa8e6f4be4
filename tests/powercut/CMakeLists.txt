# What a power cut leaves: a recorder preloaded into the command, and a replay of what had been synced.
include(../PythonTests.cmake)

lakestream_runs(lakestream)

lakestream_preloaded(powercut_recorder recorder.cc)
target_link_libraries(powercut_recorder PRIVATE ${CMAKE_DL_LIBS})

# With sanitizers each life of a process takes several times as long.
set(cuts 120)
if(CMAKE_CXX_FLAGS MATCHES "-fsanitize")
  set(cuts 8)
endif()

add_test(NAME powercut
  COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/powercut_test.py $<TARGET_FILE:lakestream>
    $<TARGET_FILE:powercut_recorder>)
add_test(NAME powercut.backup
  COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/backup_cut_test.py $<TARGET_FILE:lakestream>
    $<TARGET_FILE:powercut_recorder>)
set_tests_properties(powercut powercut.backup PROPERTIES LABELS slow TIMEOUT 600 ENVIRONMENT "PYTHONDONTWRITEBYTECODE=1;LAKESTREAM_CUTS=${cuts}")
add_test(NAME powercut.ext4
  COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/ext4_cut_test.py $<TARGET_FILE:lakestream>)
set_tests_properties(powercut.ext4 PROPERTIES TIMEOUT 300 ENVIRONMENT PYTHONDONTWRITEBYTECODE=1)
foreach(part StagingGateway NoSyncGateway)
  add_test(NAME powercut.${part} COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/gateway_cut_test.py ${part})
  set_tests_properties(powercut.${part} PROPERTIES LABELS slow TIMEOUT 600 SKIP_RETURN_CODE 77 ENVIRONMENT
    "LAKESTREAM=$<TARGET_FILE:lakestream>;RECORDER=$<TARGET_FILE:powercut_recorder>;LAKESTREAM_CUTS=${cuts}")
endforeach()
# A sanitizer creates the directory of its log before it can serve the recorder's allocations.
foreach(sanitizer ASAN UBSAN TSAN)
  set_property(TEST powercut powercut.backup powercut.StagingGateway powercut.NoSyncGateway APPEND PROPERTY
    ENVIRONMENT_MODIFICATION ${sanitizer}_OPTIONS=string_append::log_path=stderr)
endforeach()
