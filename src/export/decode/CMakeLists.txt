# Record values to columns, without Arrow.
lakestream_library(export_decode
  SOURCES cell_conversion.cc column_shapes.cc column_values.cc column_writer.cc connect_schema.cc connect_values.cc
    csv_decoder.cc csv_header.cc csv_row.cc debezium_decoder.cc event_wrapping.cc key_shapes.cc
    field_identity.cc json_decoder.cc json_reader.cc number_text.cc row_decoder.cc schema_columns.cc schema_decoder.cc
    time_text.cc value_text.cc
  DEPS base codec export_schema format schema schema_store)

lakestream_test(export_decode
  SOURCES debezium_decoder_test.cc number_text_test.cc schema_decoder_test.cc
  DEPS export_decode)

lakestream_fuzz(row_decoder DEPS export_decode)
lakestream_fuzz(column_writer DEPS export_decode)
