find_package(Python3 3.9 REQUIRED COMPONENTS Interpreter)

lakestream_runs(lakestream kafka-transcode)

# Each class of each *_test.py is the test gateway.CLASS. A name that ends in "TestCase" is a shared base, and one that
# ends in "Deep" belongs to the deep tier.
file(GLOB files CONFIGURE_DEPENDS *_test.py)
foreach(file IN LISTS files)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${file})
  file(STRINGS ${file} classes REGEX "^class [A-Za-z0-9]+\\(.*(Test|TestCase)\\):")
  foreach(line IN LISTS classes)
    string(REGEX REPLACE "^class ([A-Za-z0-9]+).*" "\\1" part "${line}")
    if(part MATCHES "TestCase$")
      continue()
    endif()
    add_test(NAME gateway.${part} COMMAND Python3::Interpreter ${file} ${part})
    set_tests_properties(gateway.${part} PROPERTIES TIMEOUT 300 SKIP_RETURN_CODE 77
      ENVIRONMENT "PYTHONDONTWRITEBYTECODE=1;LAKESTREAM=$<TARGET_FILE:lakestream>")
    if(part MATCHES "Deep$")
      set_tests_properties(gateway.${part} PROPERTIES TIMEOUT 3600 LABELS deep)
    endif()
  endforeach()
endforeach()
