# Compacted files between this project and others: pyarrow and DuckDB, each in the virtual environment that tools/setup.sh
# has made, else in that of the machine, and parquet-avro, whose jars it has fetched. Where one is missing the test says so
# and is skipped.

add_executable(parquet_rows parquet_rows.cc)
target_include_directories(parquet_rows PRIVATE ${CMAKE_SOURCE_DIR}/include ${CMAKE_SOURCE_DIR}/src)
lakestream_link(parquet_rows PRIVATE parquet parquet_writer codec_compression base)

set(cache "$ENV{XDG_CACHE_HOME}")
if(NOT cache)
  set(cache "$ENV{HOME}/.cache")
endif()

# The python that has the module.
function(find_reader module result)
  file(GLOB found "${cache}/lakestream/${module}-[0-9]*/bin/python")
  list(FILTER found EXCLUDE REGEX "[.]part[0-9]+/")
  list(SORT found COMPARE NATURAL ORDER DESCENDING)
  list(APPEND found ${Python3_EXECUTABLE})
  list(GET found 0 found)
  set(${result} ${found} PARENT_SCOPE)
endfunction()

find_reader(pyarrow with_pyarrow)
add_test(NAME Parquet.pyarrow COMMAND ${with_pyarrow} -B ${CMAKE_CURRENT_SOURCE_DIR}/pyarrow_test.py
  $<TARGET_FILE:parquet_rows> ${CMAKE_SOURCE_DIR})
find_reader(duckdb with_duckdb)
add_test(NAME Parquet.duckdb COMMAND ${with_duckdb} -B ${CMAKE_CURRENT_SOURCE_DIR}/duckdb_test.py
  $<TARGET_FILE:parquet_rows> ${CMAKE_SOURCE_DIR})
file(GLOB jars "${cache}/lakestream/parquet-avro-*[0-9]")
list(FILTER jars EXCLUDE REGEX "[.]part[0-9]+$")
list(SORT jars COMPARE NATURAL ORDER DESCENDING)
list(APPEND jars "none")
list(GET jars 0 jars)
add_test(NAME Parquet.java COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/java_test.py
  $<TARGET_FILE:parquet_rows> ${CMAKE_SOURCE_DIR} ${jars})
set_tests_properties(Parquet.pyarrow Parquet.duckdb Parquet.java PROPERTIES TIMEOUT 300 SKIP_RETURN_CODE 77)
