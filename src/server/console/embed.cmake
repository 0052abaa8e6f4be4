# Writes OUTPUT, which defines FindConsoleAsset of assets.h with the contents of FILES.
set(text "#include \"server/console/assets.h\"\n\nstd::string_view lakestream::server::FindConsoleAsset(std::string_view name) {\n")
foreach(file IN LISTS FILES)
  cmake_path(GET file FILENAME name)
  file(READ ${file} content)
  string(APPEND text "  if (name == \"${name}\") return R\"asset(${content})asset\";\n")
endforeach()
file(WRITE ${OUTPUT} "${text}  return {};\n}\n")
