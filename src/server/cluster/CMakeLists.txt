lakestream_library(server_cluster
  SOURCES cluster_view.cc node_record.cc membership.cc mismatch.cc zone_list.cc client_zones.cc leader_epoch.cc
    node_ids.cc placement.cc recent_members.cc standbys.cc
  DEPS base codec format meta model runtime server_core)

lakestream_test(server_cluster
  SOURCES membership_test.cc node_ids_test.cc node_record_test.cc placement_test.cc recent_members_test.cc
    standbys_test.cc eviction_rule_test.cc store_clock_test.cc zone_list_test.cc
  DEPS server_cluster meta_memory meta_wrap runtime_sim)

lakestream_fuzz(zones DEPS server_cluster)
