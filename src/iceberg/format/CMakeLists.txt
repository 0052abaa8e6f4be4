find_package(ZLIB REQUIRED)

lakestream_library(iceberg_format
  SOURCES avro_file.cc manifest.cc partition_spec.cc table_metadata.cc
  DEPS base codec codec_compression format schema
  PRIVATE_DEPS ZLIB::ZLIB)

lakestream_fuzz(iceberg_files DEPS iceberg_format)
