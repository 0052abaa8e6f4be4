find_package(Boost 1.74 REQUIRED CONFIG)
find_package(OpenSSL 3 REQUIRED)
find_library(PCRE2_LIBRARY pcre2-8 REQUIRED)

# A library of its own, because Asio is slow to compile.
lakestream_library(server_socket
  SOURCES socket.cc loop_relief.cc
  DEPS base runtime_asio server_core
  PRIVATE_DEPS Boost::headers)
lakestream_test(server_socket SOURCES loop_relief_test.cc DEPS server_socket)

lakestream_library(server_net
  SOURCES transport.cc tls.cc tls_mistakes.cc frame_reader.cc output_queue.cc connection.cc server.cc
    certificate_subject.cc principal_rules.cc key_store.cc member_probe.cc
  DEPS base runtime runtime_posix server_core server_socket
  PRIVATE_DEPS codec OpenSSL::SSL)
target_link_libraries(lakestream_server_net PRIVATE ${PCRE2_LIBRARY})
lakestream_test(server_net SOURCES output_queue_test.cc DEPS server_net)
