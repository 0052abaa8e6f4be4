# The generator runs in the configure step, which the build repeats when an input changes. That way the headers exist
# before any source is compiled or linted.
set(generated ${PROJECT_BINARY_DIR}/generated)
file(GLOB generator_inputs CONFIGURE_DEPENDS schema/*.txt)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS generate.py schema_parser.py ${generator_inputs})
execute_process(COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/generate.py ${generated}
  COMMAND_ERROR_IS_FATAL ANY)

lakestream_library(kafka_protocol
  SOURCES decode.cc encode.cc ${generated}/kafka/protocol/layouts.cc
  DEPS base codec)
target_include_directories(lakestream_kafka_protocol SYSTEM PUBLIC ${generated})
# The messages have no base classes or virtual functions, so offsetof works whatever the library types in them.
target_compile_options(lakestream_kafka_protocol PRIVATE -Wno-invalid-offsetof)

if(LAKESTREAM_TESTS)
  lakestream_library(kafka_protocol_testing SOURCES testing/message_types.cc DEPS kafka_protocol)
  add_executable(kafka-transcode testing/transcode.cc)
  target_link_libraries(kafka-transcode PRIVATE lakestream_kafka_protocol_testing)
endif()

lakestream_fuzz(kafka_request DEPS kafka_protocol_testing)
