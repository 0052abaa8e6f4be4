include(../PythonTests.cmake)

lakestream_runs(lakestream)

set(deep_suites kpy kgo sarama connect streams)
foreach(suite smoke npm tools ${deep_suites})
  add_test(NAME compat.${suite} COMMAND Python3::Interpreter ${CMAKE_CURRENT_SOURCE_DIR}/suites.py ${suite})
  set_tests_properties(compat.${suite} PROPERTIES TIMEOUT 600 SKIP_RETURN_CODE 77
    ENVIRONMENT "PYTHONDONTWRITEBYTECODE=1;LAKESTREAM=$<TARGET_FILE:lakestream>")
  if(suite IN_LIST deep_suites)
    set_tests_properties(compat.${suite} PROPERTIES TIMEOUT 2400 LABELS deep)
  endif()
endforeach()
