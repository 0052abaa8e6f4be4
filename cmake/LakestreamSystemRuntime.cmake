# The shared library and the wheel run in their users' processes, with the system's libstdc++. That is usually older than
# the compiler's, so the few functions that it lacks are linked statically.

file(GLOB runtimes /usr/lib/${CMAKE_SYSTEM_PROCESSOR}-linux-gnu/libstdc++.so.6.0.* /usr/lib64/libstdc++.so.6.0.*)
# Debian 12 has 6.0.30. Earlier ones lack more than system_runtime.cc was written for.
list(FILTER runtimes INCLUDE REGEX "[.][3-9][0-9]$")
# Fedora, for example, has the archive in a separate package. There the compiler's runtime is the system's.
execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=libstdc++.a
  OUTPUT_VARIABLE archive OUTPUT_STRIP_TRAILING_WHITESPACE)
if(runtimes AND IS_ABSOLUTE "${archive}" AND PROJECT_IS_TOP_LEVEL AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU"
    AND NOT CMAKE_CROSSCOMPILING AND NOT CMAKE_CXX_FLAGS MATCHES "-fsanitize")
  list(GET runtimes 0 oldest)
  # The compiler's own -lstdc++ finds this script first.
  set(folder ${PROJECT_BINARY_DIR}/system-runtime)
  file(CONFIGURE OUTPUT ${folder}/libstdc++.so CONTENT "INPUT(@oldest@ -l:libstdc++.a)\n" @ONLY)
  add_library(system_runtime OBJECT EXCLUDE_FROM_ALL ${CMAKE_CURRENT_LIST_DIR}/system_runtime.cc)
  target_compile_options(system_runtime PRIVATE -fvisibility=hidden)
  target_link_options(system_runtime INTERFACE -L${folder} LINKER:--exclude-libs,libstdc++.a,--allow-shlib-undefined)
else()
  add_library(system_runtime INTERFACE)
endif()
