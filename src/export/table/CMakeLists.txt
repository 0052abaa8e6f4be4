find_package(ArrowParquet 21 REQUIRED)

# The conversion code, which includes Arrow's headers.
lakestream_library(export_table
  SOURCES arrow_cells.cc arrow_fields.cc column_moves.cc column_rewrite.cc file_stats.cc file_stream.cc iceberg_rows.cc
    memory_pool.cc partition_rows.cc row_keys.cc stored_rows.cc table_writer.cc value_decoder.cc
  DEPS base export_decode export_schema
  PRIVATE_DEPS ArrowParquet::parquet)

lakestream_test(export_table
  SOURCES table_writer_test.cc
  DEPS export_infer export_table)
