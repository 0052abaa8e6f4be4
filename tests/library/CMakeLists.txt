# Lakestream as its users obtain it: installed, and as a subproject.
if(NOT CMAKE_BUILD_TYPE STREQUAL "Release" OR NOT LAKESTREAM_INSTALL)
  return()
endif()

lakestream_runs(lakestream_installables)

foreach(case Installed Subproject FetchContentBuild)
  add_test(NAME library.${case}
    COMMAND Python3::Interpreter -B ${CMAKE_CURRENT_SOURCE_DIR}/install_test.py ${PROJECT_BINARY_DIR} ${case})
  set_tests_properties(library.${case} PROPERTIES TIMEOUT 600 ENVIRONMENT CXX=${CMAKE_CXX_COMPILER})
endforeach()
set_tests_properties(library.FetchContentBuild PROPERTIES LABELS deep TIMEOUT 3600)
