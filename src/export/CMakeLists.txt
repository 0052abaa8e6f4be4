# Schemas, their inference and the checkpoint: plain functions without Arrow.
lakestream_library(export_schema
  SOURCES checkpoint.cc csv_inference.cc json_values.cc schema_inference.cc table_schema.cc value_text.cc
  DEPS base codec format)

add_subdirectory(table)
add_subdirectory(baseline)

lakestream_library(export
  SOURCES block_reader.cc export_file.cc export_folder.cc exporter.cc scan_scheduler.cc stream_scanner.cc
  DEPS api export_baseline export_schema export_table objstore parquet runtime)
