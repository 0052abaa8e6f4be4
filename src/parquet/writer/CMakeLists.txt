lakestream_library(parquet_writer
  SOURCES parquet_writer.cc
  DEPS base codec_compression
  PRIVATE_DEPS ArrowParquet::parquet)
set_source_files_properties(parquet_writer.cc PROPERTIES COMPILE_DEFINITIONS "LAKESTREAM_VERSION=\"${PROJECT_VERSION}\"")

lakestream_test(parquet_writer
  SOURCES parquet_writer_test.cc writer_memory_test.cc
  REPLACES_NEW writer_memory_test.cc
  DEPS parquet parquet_writer parquet_plain_arrow)
