lakestream_library(log_gc
  SOURCES adopted_files.cc candidate_list.cc collection_pass.cc collector.cc dropped_logs.cc explanation.cc name_scan.cc object_names.cc
    object_lister.cc object_table.cc saved_drops.cc segment_references.cc
  DEPS base format log_catalog log_fields log_holds log_obstacles log_writer meta model objstore runtime)

lakestream_test(log_gc
  SOURCES candidate_list_test.cc collection_rules_test.cc collector_test.cc collector_faults_test.cc object_names_test.cc
    collection_obstacles_test.cc pinned_objects_test.cc remote_collection_test.cc
  DEPS fmt::fmt log_gc log_reader meta_memory meta_wrap objstore_memory objstore_wrap runtime_sim)
