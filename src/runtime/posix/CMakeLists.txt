lakestream_library(runtime_posix
  SOURCES directories.cc disk_turns.cc file_scratch.cc host_addresses.cc new_folder.cc posix.cc
  DEPS base runtime
  PRIVATE_DEPS fmt::fmt)

lakestream_test(runtime_posix
  SOURCES directories_test.cc disk_turns_test.cc file_scratch_test.cc new_folder_test.cc
  DEPS runtime_posix)
