# Finds the headers of gRPC's C core, and the name under which its shared library is loaded at run time.
# Sets GrpcCore_INCLUDE_DIR and GrpcCore_SONAME; nothing is linked.
find_path(GrpcCore_INCLUDE_DIR NAMES grpc/grpc_security.h)
find_library(GrpcCore_LIBRARY NAMES libgrpc.so)
if(GrpcCore_LIBRARY)
  file(REAL_PATH ${GrpcCore_LIBRARY} real_library)
  string(REGEX MATCH "libgrpc[.]so([.][0-9]+)?" GrpcCore_SONAME ${real_library})
endif()

include(FindPackageHandleStandardArgs)
find_package_handle_standard_args(GrpcCore REQUIRED_VARS GrpcCore_LIBRARY GrpcCore_INCLUDE_DIR GrpcCore_SONAME)
mark_as_advanced(GrpcCore_INCLUDE_DIR GrpcCore_LIBRARY)
