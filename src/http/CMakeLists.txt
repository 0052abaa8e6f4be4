find_package(CURL 7.80 REQUIRED)

# The client of every outside HTTP service.
lakestream_library(http
  SOURCES http_client.cc http_text.cc http_transfer.cc throttling.cc
  DEPS base runtime
  PRIVATE_DEPS CURL::libcurl runtime_posix)

lakestream_test(http SOURCES throttling_test.cc DEPS http)
