lakestream_library(export_schema
  SOURCES checkpoint.cc header_changes.cc requested_schema.cc table_schema.cc
  DEPS base codec format)

add_subdirectory(decode)
add_subdirectory(infer)
add_subdirectory(table)
add_subdirectory(baseline)

lakestream_library(export
  SOURCES block_reader.cc divergence.cc export_file.cc export_folder.cc export_store.cc exporter.cc
    header_screen.cc schema_growth.cc stream_scanner.cc upsert_guard.cc
  DEPS api export_decode export_infer export_schema export_table objstore parquet runtime
  PRIVATE_DEPS objstore_cloud objstore_local objstore_wrap)
