set(parts core cluster net http oauth security group_state topics transactions sequencer partition produce fetch groups
  shares transaction_apis quotas monitor registry tables backups console)
foreach(part IN LISTS parts)
  add_subdirectory(${part})
endforeach()

list(TRANSFORM parts PREPEND server_)
lakestream_library(server SOURCES gateway.cc DEPS api codec log_deployment ${parts})

add_subdirectory(testing)
