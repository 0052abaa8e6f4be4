# The Python package. A build with tests puts it into python/lakestream of the build tree. pip builds it through
# pyproject.toml, which sets SKBUILD.

# The interpreter can load neither clang's sanitizers nor code for another architecture.
if((CMAKE_CXX_FLAGS MATCHES "-fsanitize" AND NOT CMAKE_CXX_COMPILER_ID STREQUAL "GNU") OR CMAKE_CROSSCOMPILING)
  return()
endif()

find_package(ArrowParquet 18 QUIET REQUIRED)

# pip has installed nanobind for this interpreter, and tools/setup.sh into its cache.
if(SKBUILD)
  find_package(Python3 3.14 REQUIRED COMPONENTS Interpreter Development.Module)
  execute_process(COMMAND ${Python3_EXECUTABLE} -c "import nanobind; print(nanobind.__path__[0])"
    OUTPUT_VARIABLE nanobind OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
else()
  find_package(Python3 3.14 COMPONENTS Interpreter Development.Module)
  set(cache "$ENV{XDG_CACHE_HOME}")
  if(NOT cache)
    set(cache "$ENV{HOME}/.cache")
  endif()
  file(STRINGS ${PROJECT_SOURCE_DIR}/pyproject.toml pin REGEX "\"nanobind==")
  string(REGEX REPLACE ".*nanobind==([0-9.]+).*" "\\1" version "${pin}")
  file(GLOB nanobind "${cache}/lakestream/nanobind-${version}/lib/python3*/site-packages/nanobind")
  # ./run.sh must still work in a tree that once built the tests. tests/python reports the omission.
  if(NOT nanobind OR NOT Python3_FOUND)
    return()
  endif()
endif()

# One unit, with the options that nb_combined.cpp documents. nanobind's own CMake functions compile a dozen.
add_library(python_nanobind OBJECT ${nanobind}/src/nb_combined.cpp)
target_include_directories(python_nanobind SYSTEM PUBLIC ${nanobind}/include PRIVATE ${nanobind}/ext/robin_map/include)
target_compile_definitions(python_nanobind PUBLIC NDEBUG)
target_compile_options(python_nanobind PUBLIC -fvisibility=hidden -fno-strict-aliasing PRIVATE -w $<$<CONFIG:Release>:-O1>)
target_link_libraries(python_nanobind PUBLIC Python3::Module)

set(package ${CMAKE_CURRENT_BINARY_DIR}/lakestream)
file(GLOB sources CONFIGURE_DEPENDS native/*.cc)
Python3_add_library(lakestream_python MODULE WITH_SOABI ${sources})
lakestream_unity(lakestream_python)
set_target_properties(lakestream_python PROPERTIES OUTPUT_NAME _native LIBRARY_OUTPUT_DIRECTORY ${package})
target_compile_definitions(lakestream_python PRIVATE LAKESTREAM_VERSION="${PROJECT_VERSION}")
target_link_libraries(lakestream_python PRIVATE python_nanobind lakestream_api ArrowParquet::parquet system_runtime)
target_link_options(lakestream_python PRIVATE LINKER:--exclude-libs,ALL)
# A RUNPATH would hide the interpreter's RPATH from direct dependencies only. Under conda's Python, that pairs the
# system's libcrypto with conda's newer libssl, and the import fails.
target_link_options(lakestream_python PRIVATE LINKER:--disable-new-dtags)

file(GLOB python_files CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/lakestream
  lakestream/*.py lakestream/*.pyi lakestream/py.typed)
if(NOT SKBUILD)
  file(MAKE_DIRECTORY ${package})
  foreach(file IN LISTS python_files)
    file(CREATE_LINK ${CMAKE_CURRENT_SOURCE_DIR}/lakestream/${file} ${package}/${file} SYMBOLIC)
  endforeach()

  add_executable(python_peer ${PROJECT_SOURCE_DIR}/bench/python_peer.cc)
  target_link_libraries(python_peer PRIVATE lakestream_api)
  lakestream_precompiled(python_peer std)
  return()
endif()

# auditwheel bundles only what is linked, and the library loads libpq and gRPC at run time. So the wheel has an empty
# library that links each. The library tries these first, and finds the functions through them.
find_package(GrpcCore REQUIRED)
find_library(LIBPQ_LIBRARY pq REQUIRED)
set(empty ${CMAKE_CURRENT_BINARY_DIR}/empty.cc)
file(CONFIGURE OUTPUT ${empty} CONTENT "")
add_library(bundled-grpc MODULE ${empty})
add_library(bundled-pq MODULE ${empty})
target_link_libraries(bundled-grpc PRIVATE -Wl,--no-as-needed ${GrpcCore_LIBRARY})
target_link_libraries(bundled-pq PRIVATE -Wl,--no-as-needed ${LIBPQ_LIBRARY})

target_link_libraries(lakestream PRIVATE system_runtime)
set(binaries lakestream lakestream_python bundled-grpc bundled-pq)
add_custom_target(lakestream_wheel DEPENDS ${binaries})
# auditwheel finds Arrow through this path, and replaces it.
set_target_properties(${binaries} PROPERTIES BUILD_WITH_INSTALL_RPATH ON INSTALL_RPATH_USE_LINK_PATH ON
  INSTALL_RPATH "${ArrowParquet_WHEEL}")
install(TARGETS ${binaries} DESTINATION lakestream)
list(TRANSFORM python_files PREPEND lakestream/)
install(FILES ${python_files} DESTINATION lakestream)
install(FILES _lakestream_command.py DESTINATION .)
install(CODE "execute_process(COMMAND_ERROR_IS_FATAL ANY COMMAND [[${Python3_EXECUTABLE}]] -B
  [[${CMAKE_CURRENT_SOURCE_DIR}/backend/licenses.py]] \"\${CMAKE_INSTALL_PREFIX}/lakestream\"
  [[${SKBUILD_METADATA_DIR}/licenses/third-party]])")
