# Schemas and the records that they describe. No I/O.
lakestream_library(schema
  SOURCES avro_decoder.cc avro_forms.cc avro_names.cc avro_schema.cc framed_record.cc json_schema.cc json_writer.cc
    protobuf_decoder.cc schema.cc value_encoder.cc value_visitor.cc
  DEPS base codec format)

add_subdirectory(compatibility)
add_subdirectory(copy)
add_subdirectory(protobuf)
add_subdirectory(store)

lakestream_test(schema
  SOURCES compatibility_test.cc decoding_test.cc protobuf_schema_test.cc value_encoder_test.cc
  DEPS schema_compatibility schema_store)

lakestream_fuzz(schema_text DEPS schema_compatibility schema_store)
lakestream_fuzz(framed_record DEPS schema_store)
