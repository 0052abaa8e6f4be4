lakestream_library(meta_oxia
  SOURCES oxia_metadata_store.cc oxia_url.cc
  DEPS meta)
