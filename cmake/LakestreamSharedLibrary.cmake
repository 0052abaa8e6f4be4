# liblakestream.so, known to its users as Lakestream::lakestream.

# Writes a linker version script that exports the classes and functions that include/lakestream declares, and nothing
# else. They share their namespace with the engine, so they are listed by name. clang-format puts every declaration at
# namespace scope, and nothing else, in the first column. Operators outside a class must be inline.
function(lakestream_write_version_script output)
  file(GLOB headers CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/include/lakestream/*.h)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${headers})
  set(patterns "")
  foreach(header IN LISTS headers)
    file(READ ${header} text)
    string(REGEX REPLACE "[[][[][^]]*]] *" "" text "${text}")  # attributes
    string(REGEX REPLACE "[][;]" " " text "${text}")  # these would split or join list elements
    string(REGEX MATCHALL "\n([A-Za-z]|}  // namespace)[^\n]*" lines "${text}")
    set(scopes "")  # mangled, one element for each open namespace block
    foreach(line IN LISTS lines)
      string(STRIP "${line}" line)
      list(JOIN scopes "" scope)
      if(line MATCHES "^namespace ([a-z_:]+) {")
        lakestream_mangle(${CMAKE_MATCH_1} name)
        list(APPEND scopes ${name})
      elseif(line MATCHES "^}")
        list(POP_BACK scopes)
      elseif(line MATCHES "^(class|struct) ([A-Za-z0-9]+) .*{")
        lakestream_mangle(${CMAKE_MATCH_2} name)
        foreach(prefix N NK NR NO NKR TIN TSN TVN)  # members by their qualifiers, type information, vtable
          list(APPEND patterns "_Z${prefix}${scope}${name}*")
        endforeach()
      elseif(NOT line MATCHES "^(using|template|inline|static_assert)" AND line MATCHES "(^| )([A-Z][A-Za-z0-9]*)[(]")
        lakestream_mangle(${CMAKE_MATCH_2} name)
        list(APPEND patterns "_ZN${scope}${name}*")
      endif()
    endforeach()
  endforeach()
  list(REMOVE_DUPLICATES patterns)
  list(JOIN patterns ";\n    " patterns)
  file(CONFIGURE OUTPUT ${output} CONTENT "LAKESTREAM_0 {\n  global:\n    @patterns@;\n  local:\n    *;\n};\n" @ONLY)
endfunction()

# "lakestream::kafka" becomes "10lakestream5kafka".
function(lakestream_mangle qualified result)
  string(REPLACE "::" ";" parts ${qualified})
  set(mangled "")
  foreach(part IN LISTS parts)
    string(LENGTH ${part} length)
    string(APPEND mangled ${length}${part})
  endforeach()
  set(${result} ${mangled} PARENT_SCOPE)
endfunction()

include(GNUInstallDirs)
set(version_script ${PROJECT_BINARY_DIR}/lakestream.map)
lakestream_write_version_script(${version_script})

# The libraries that define public symbols go in whole; of the others, the linker takes what these need.
add_library(lakestream_shared SHARED
  $<TARGET_OBJECTS:lakestream_api> $<TARGET_OBJECTS:lakestream_base> $<TARGET_OBJECTS:lakestream_runtime>)
add_library(Lakestream::lakestream ALIAS lakestream_shared)
target_link_libraries(lakestream_shared PRIVATE lakestream_api system_runtime)
lakestream_linked_at("program_.*" without_exceptions lakestream_api)
if(without_exceptions)
  message(FATAL_ERROR "the library must not link code that is compiled without exceptions: ${without_exceptions}")
endif()
target_compile_features(lakestream_shared INTERFACE cxx_std_20)
target_include_directories(lakestream_shared INTERFACE
  $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include> $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
target_link_options(lakestream_shared PRIVATE LINKER:--version-script=${version_script})
if(NOT CMAKE_CXX_FLAGS MATCHES "-fsanitize")  # clang leaves the sanitizers' symbols to the executable
  target_link_options(lakestream_shared PRIVATE LINKER:--no-undefined)
endif()
# Public structs gain fields, so each minor release has its own ABI.
set_target_properties(lakestream_shared PROPERTIES
  OUTPUT_NAME lakestream
  EXPORT_NAME lakestream
  VERSION ${PROJECT_VERSION}
  SOVERSION ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR}
  LINKER_LANGUAGE CXX
  LINK_DEPENDS ${version_script}
  LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib)
