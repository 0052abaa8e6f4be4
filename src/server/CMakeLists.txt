set(parts core cluster net http security topics sequencer partition produce fetch groups quotas monitor registry tables)
foreach(part IN LISTS parts)
  add_subdirectory(${part})
endforeach()

list(TRANSFORM parts PREPEND server_)
lakestream_library(server SOURCES gateway.cc DEPS api codec log_deployment ${parts})
