if(NOT LAKESTREAM_TESTS)
  return()
endif()

# The cases are an object library: a static one would leave out what no symbol refers to.
add_library(lakestream_meta_conformance OBJECT
  conformance_fixture.cc
  conformance_read_test.cc
  conformance_write_test.cc
  conformance_range_test.cc
  conformance_sequence_test.cc
  conformance_session_test.cc
  conformance_staging_test.cc
  conformance_context_test.cc
  conformance_stream_test.cc
  stream_call.cc
  stream_side.cc)
lakestream_precompiled(lakestream_meta_conformance test)
lakestream_unity(lakestream_meta_conformance)
target_include_directories(lakestream_meta_conformance PUBLIC ${CMAKE_SOURCE_DIR}/include ${CMAKE_SOURCE_DIR}/src)
target_link_libraries(lakestream_meta_conformance
  PUBLIC lakestream_meta lakestream_meta_memory lakestream_runtime_sim lakestream_runtime GTest::gtest)

lakestream_test(meta_hammer
  SOURCES hammer_test.cc
  DEPS meta_lmdb meta_memory meta_wrap
  LABELS tsan)
