lakestream_library(server_cluster
  SOURCES cluster_view.cc node_record.cc membership.cc
  DEPS base meta runtime server_core)
