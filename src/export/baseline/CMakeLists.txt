find_package(ArrowParquet 21 REQUIRED)

# Only the benchmark calls this. It is here because Arrow's headers stay out of bench/.
lakestream_library(export_baseline
  SOURCES arrow_baseline.cc
  DEPS base
  PRIVATE_DEPS ArrowParquet::parquet)
