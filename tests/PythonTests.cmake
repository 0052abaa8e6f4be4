# Every test of a folder that includes this file can import the package tests/testlib.
function(lakestream_provide_testlib)
  get_directory_property(tests TESTS)
  set_property(TEST ${tests} APPEND PROPERTY
    ENVIRONMENT_MODIFICATION PYTHONPATH=path_list_prepend:${PROJECT_SOURCE_DIR}/tests)
endfunction()
cmake_language(DEFER CALL lakestream_provide_testlib)

# Such a folder states its time limits for the release build.
function(lakestream_scale_timeouts)
  get_directory_property(tests TESTS)
  foreach(test IN LISTS tests)
    get_test_property(${test} TIMEOUT seconds)
    if(seconds)
      math(EXPR seconds "${seconds} * ${LAKESTREAM_SLOWDOWN}")
      set_tests_properties(${test} PROPERTIES TIMEOUT ${seconds})
    endif()
  endforeach()
endfunction()
cmake_language(DEFER CALL lakestream_scale_timeouts)

# Registers each class "Name(SomeTestCase)" of each *_test.py in this folder as the test PREFIX.Name, which runs
# "FILE ARGUMENTS... Name". A name that ends in "TestCase" is a shared base, and one that ends in "Deep" belongs to the
# deep tier.
function(lakestream_python_tests prefix)
  cmake_parse_arguments(PARSE_ARGV 1 arg "" "" "ARGUMENTS;ENVIRONMENT")
  file(GLOB files CONFIGURE_DEPENDS *_test.py)
  set(finder ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/../tools/python_classes.py)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${finder} ${files})
  execute_process(COMMAND ${Python3_EXECUTABLE} -B ${finder} ${files}
    OUTPUT_VARIABLE classes OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
  string(REPLACE "\n" ";" classes "${classes}")
  foreach(line IN LISTS classes)
    string(REGEX MATCH "^(.+):(.+)$" line "${line}")
    set(part ${CMAKE_MATCH_2})
    add_test(NAME ${prefix}.${part} COMMAND Python3::Interpreter ${CMAKE_MATCH_1} ${arg_ARGUMENTS} ${part})
    set_tests_properties(${prefix}.${part} PROPERTIES TIMEOUT 300 SKIP_RETURN_CODE 77
      ENVIRONMENT "PYTHONDONTWRITEBYTECODE=1;${arg_ENVIRONMENT}")
    if(part MATCHES "Deep$")
      set_tests_properties(${prefix}.${part} PROPERTIES TIMEOUT 3600 LABELS deep)
    endif()
  endforeach()
endfunction()
