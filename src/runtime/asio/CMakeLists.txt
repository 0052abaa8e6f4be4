find_package(Boost 1.74 REQUIRED CONFIG)

lakestream_library(runtime_asio SOURCES asio_runtime.cc DEPS runtime PRIVATE_DEPS Boost::headers)
