lakestream_library(kafka_records
  SOURCES batch_builder.cc batch_filter.cc batch_header.cc entry_payload.cc message_set.cc record_cursor.cc stamp.cc
  DEPS base codec codec_compression)

lakestream_test(kafka_records
  SOURCES batch_builder_test.cc consumer_compatibility_test.cc entry_payload_test.cc fixtures_test.cc
  DEPS kafka_records)

lakestream_fuzz(record_batch DEPS kafka_records)
