lakestream_library(server_shares
  SOURCES share_partition.cc held_share.cc dead_letters.cc share_sessions.cc share_takeover.cc share_fetch.cc
    batch_holes.cc share_demand.cc letter_search.cc share_offset_apis.cc share_service.cc
  DEPS kafka_records server_fetch server_groups server_produce)

lakestream_test(server_shares
  SOURCES batch_holes_test.cc share_demand_test.cc share_partition_test.cc
  DEPS runtime_sim server_shares)
