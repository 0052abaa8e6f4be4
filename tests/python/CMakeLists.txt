if(NOT TARGET lakestream_python)
  if(NOT CMAKE_CXX_FLAGS MATCHES "-fsanitize")
    add_test(NAME python COMMAND sh -c "echo 'SKIP: nanobind or Python.h is missing (tools/setup.sh test)'; exit 77")
    set_tests_properties(python PROPERTIES SKIP_RETURN_CODE 77)
  endif()
  return()
endif()

include(../PythonTests.cmake)

# Under ASan, case.py restarts the interpreter with these.
set(preload "")
if(CMAKE_CXX_FLAGS MATCHES "-fsanitize=address")
  foreach(library libasan.so libstdc++.so)
    execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=${library}
      OUTPUT_VARIABLE path OUTPUT_STRIP_TRAILING_WHITESPACE)
    string(APPEND preload " ${path}")
  endforeach()
endif()

lakestream_runs(lakestream lakestream_python python_peer oxia_listing)
lakestream_python_tests(python ENVIRONMENT LAKESTREAM=$<TARGET_FILE:lakestream> OXIA_LISTING=$<TARGET_FILE:oxia_listing>
  LAKESTREAM_PYTHON=${PROJECT_BINARY_DIR}/python "LAKESTREAM_PRELOAD=${preload}")
if(NOT preload)
  add_test(NAME python.benchmark COMMAND Python3::Interpreter -B ${PROJECT_SOURCE_DIR}/bench/run.py
    python --scale 0.01 --rounds 1)
  set_tests_properties(python.benchmark PROPERTIES TIMEOUT 300 ENVIRONMENT LAKESTREAM=$<TARGET_FILE:lakestream>)
endif()
