# A sanitizer's libraries and reports do not fit the image.
if(CMAKE_CXX_FLAGS MATCHES "-fsanitize")
  return()
endif()

include(../PythonTests.cmake)

lakestream_runs(lakestream)
if(LAKESTREAM_INSTALL)
  add_dependencies(tests_packaging_runs lakestream_installables)
endif()
lakestream_python_tests(packaging ENVIRONMENT LAKESTREAM=$<TARGET_FILE:lakestream>)
