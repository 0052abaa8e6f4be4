# What these look at is the same whatever the compiler.
if(NOT CMAKE_BUILD_TYPE STREQUAL "Release")
  return()
endif()

add_test(NAME house
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/house.py --root ${CMAKE_SOURCE_DIR})
add_test(NAME mutant_snippets COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_SOURCE_DIR}/tools/mutants.py check)
add_test(NAME house_settings COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/settings.py)
add_test(NAME house_selftest
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/house_selftest.py)
add_test(NAME house_headers
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/headers.py --root ${CMAKE_SOURCE_DIR}
    --compiler ${CMAKE_CXX_COMPILER})
set(shipped lakestream lakestream-bench lakestream_shared)
if(TARGET lakestream_python)
  list(APPEND shipped lakestream_python)
endif()
lakestream_runs(${shipped})
lakestream_linked_at(program_admin unoptimized lakestream)
lakestream_linked_at("(program_)?(std|light)" optimized lakestream lakestream_cli_records)
list(APPEND unoptimized lakestream_cli_arguments)
list(REMOVE_ITEM optimized lakestream_cli_arguments)
list(TRANSFORM unoptimized REPLACE ".+" "$<TARGET_FILE:\\0>")
list(TRANSFORM optimized REPLACE ".+" "$<TARGET_OBJECTS:\\0>")
add_test(NAME house_link_order COMMAND_EXPAND_LISTS
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/link_order.py $<TARGET_FILE:lakestream> ${unoptimized} -- ${optimized})
list(TRANSFORM shipped REPLACE ".+" "$<TARGET_FILE:\\0>")
add_test(NAME house_arrow_symbols COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/arrow_symbols.py ${shipped})
add_executable(long_await_loop long_await_loop.cc)
lakestream_compiled_as(long_await_loop program_admin)
lakestream_link(long_await_loop PRIVATE runtime runtime_sim)
add_test(NAME house_tail_calls COMMAND long_await_loop)
# Some headers include those of Arrow, libpq or nanobind.
find_package(ArrowParquet REQUIRED)
set(includes $<TARGET_PROPERTY:ArrowParquet::parquet,INTERFACE_INCLUDE_DIRECTORIES> ${LIBPQ_INCLUDE_DIR})
if(TARGET python_nanobind)
  list(APPEND includes $<TARGET_PROPERTY:python_nanobind,INCLUDE_DIRECTORIES>)
endif()
set_tests_properties(house_headers PROPERTIES TIMEOUT 2400 PROCESSORS 4 ENVIRONMENT "CPLUS_INCLUDE_PATH=$<JOIN:${includes},:>")
set_tests_properties(house_headers PROPERTIES LABELS "deep;repeats")
set_tests_properties(house PROPERTIES TIMEOUT 600)
set_tests_properties(house_selftest PROPERTIES TIMEOUT 120)

add_test(NAME lint COMMAND Python3::Interpreter -B ${PROJECT_SOURCE_DIR}/tools/lint.py --build ${PROJECT_BINARY_DIR})
set_tests_properties(lint PROPERTIES TIMEOUT 3600 PROCESSORS 2 SKIP_RETURN_CODE 77)
# These need no compiled code, so the gate runs them before it builds.
set_tests_properties(lint house house_settings mutant_snippets PROPERTIES LABELS early)
