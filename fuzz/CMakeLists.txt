if(NOT LAKESTREAM_TESTS)
  return()
endif()

# All fuzz targets; lakestream_fuzz adds them.
add_custom_target(fuzz_targets)

add_library(lakestream_fuzz_driver OBJECT fuzz_run.cc $<IF:$<BOOL:${LAKESTREAM_FUZZ}>,libfuzzer_main.cc,corpus_main.cc>)
target_include_directories(lakestream_fuzz_driver
  PUBLIC ${CMAKE_SOURCE_DIR} ${CMAKE_SOURCE_DIR}/include ${CMAKE_SOURCE_DIR}/src)
target_link_libraries(lakestream_fuzz_driver PUBLIC lakestream_base)

# The fixtures of the tests, unpacked to one file for each input of a target.
file(GLOB_RECURSE fixtures CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/src/codec/testdata/* ${CMAKE_SOURCE_DIR}/src/format/testdata/*
  ${CMAKE_SOURCE_DIR}/src/kafka/records/testdata/* ${CMAKE_SOURCE_DIR}/src/parquet/testdata/*)
# Each corpus has a folder of them, so a new one asks for them anew.
file(GLOB corpora CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} corpus/*)
file(CONFIGURE OUTPUT corpora.txt CONTENT "${corpora}" @ONLY)
add_custom_command(
  OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/fixtures.stamp
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/unpack_fixtures.py ${CMAKE_SOURCE_DIR}
    ${CMAKE_CURRENT_BINARY_DIR}/fixtures
  COMMAND ${CMAKE_COMMAND} -E touch ${CMAKE_CURRENT_BINARY_DIR}/fixtures.stamp
  DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/unpack_fixtures.py ${CMAKE_CURRENT_BINARY_DIR}/corpora.txt ${fixtures}
  COMMENT "Unpacking fixtures for the fuzz targets")
add_custom_target(fuzz_fixtures DEPENDS ${CMAKE_CURRENT_BINARY_DIR}/fixtures.stamp)
