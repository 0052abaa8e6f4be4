# What these check is the same under a sanitizer, whose library the examples could not link.
if(CMAKE_CXX_FLAGS MATCHES "-fsanitize")
  return()
endif()

include(../PythonTests.cmake)

add_test(NAME docs COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/pages.py --root ${CMAKE_SOURCE_DIR})
add_test(NAME docs_links COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/links.py ${CMAKE_SOURCE_DIR})
add_test(NAME docs_selftest COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/pages_selftest.py)
set_tests_properties(docs docs_links docs_selftest PROPERTIES TIMEOUT 300)

lakestream_runs(lakestream lakestream_shared)
lakestream_python_tests(manual ENVIRONMENT LAKESTREAM=$<TARGET_FILE:lakestream>
  LAKESTREAM_LIBRARY=$<TARGET_FILE:lakestream_shared> CXX=${CMAKE_CXX_COMPILER})
