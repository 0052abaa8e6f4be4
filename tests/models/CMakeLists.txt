# Exhaustive models of protocols, which run the tables of src/model themselves.
if(NOT LAKESTREAM_TESTS)
  return()
endif()

add_library(lakestream_models STATIC collection_model.cc compaction_model.cc transaction_model.cc)
target_include_directories(lakestream_models PUBLIC ${CMAKE_SOURCE_DIR})
lakestream_link(lakestream_models PUBLIC base model)
lakestream_precompiled(lakestream_models std)
target_sources(lakestream_models PRIVATE cleaning_model.cc)
lakestream_test(cleaning_model SOURCES cleaning_model_test.cc DEPS models)

add_executable(lakestream-models main.cc)
target_link_libraries(lakestream-models PRIVATE lakestream_models)

lakestream_test(models SOURCES collection_model_test.cc compaction_model_test.cc transaction_model_test.cc DEPS models)
