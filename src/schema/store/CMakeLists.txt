# The registry's records in the metadata store.
lakestream_library(schema_store
  SOURCES record_scanner.cc record_schemas.cc registry_reader.cc registry_records.cc registry_writer.cc
    subject_names.cc writer_schemas.cc
  DEPS base codec format meta runtime schema schema_protobuf)

lakestream_fuzz(registry_records DEPS schema_store)
