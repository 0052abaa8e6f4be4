# Arrow's own headers are called <parquet/...> too: none of this folder's may have the name of one of them.
find_package(ArrowParquet 21 REQUIRED)

# A library of its own keeps Arrow's headers out of the reader's unity build.
lakestream_library(parquet_fallback
  SOURCES fallback_decoder.cc
  DEPS base
  PRIVATE_DEPS ArrowParquet::parquet)

lakestream_library(parquet
  SOURCES footer.cc page.cc parquet_file.cc thrift_reader.cc
  DEPS base codec codec_compression
  PRIVATE_DEPS parquet_fallback)

add_subdirectory(writer)
add_subdirectory(plain_arrow)

lakestream_test(parquet
  SOURCES parquet_file_test.cc rle_runs_test.cc thrift_reader_test.cc
  DEPS parquet parquet_plain_arrow format)

lakestream_fuzz(parquet_file DEPS parquet)
