# The Debian package that `cpack` builds: the installed tree below /usr, and systemd services.

set(debian ${PROJECT_SOURCE_DIR}/packaging/debian)
# These have fixed paths, so a plain `cmake --install` leaves them out.
set(package_only COMPONENT debian EXCLUDE_FROM_ALL)
install(FILES ${debian}/lakestream.service ${debian}/lakestream-server.service
  DESTINATION /lib/systemd/system ${package_only})
install(FILES ${debian}/default DESTINATION /etc/default RENAME lakestream ${package_only})
install(FILES ${PROJECT_SOURCE_DIR}/LICENSE TYPE DOC RENAME copyright ${package_only})
# Debian's zsh does not search site-functions below /usr/share.
install(FILES ${PROJECT_BINARY_DIR}/completion.zsh DESTINATION share/zsh/vendor-completions RENAME _lakestream OPTIONAL
  ${package_only})
set(CPACK_INSTALL_CMAKE_PROJECTS "${PROJECT_BINARY_DIR};lakestream;ALL;/;${PROJECT_BINARY_DIR};lakestream;debian;/")

set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_DIRECTORY ${PROJECT_BINARY_DIR})
set(CPACK_PACKAGE_CONTACT "Lakestream C++ maintainers")
set(CPACK_PACKAGE_DESCRIPTION "The lakestream command, the C++ library with its headers, a service for the
Kafka server, and one that only runs compaction, retention and garbage collection.")
set(CPACK_STRIP_FILES ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SECTION database)
# gRPC and libpq are loaded at run time, so dpkg-shlibdeps does not see them.
find_package(GrpcCore QUIET REQUIRED)
string(REPLACE ".so." "" grpc_package ${GrpcCore_SONAME})
set(CPACK_DEBIAN_PACKAGE_DEPENDS "adduser, init-system-helpers, ${grpc_package}")
set(CPACK_DEBIAN_PACKAGE_RECOMMENDS "ca-certificates, libpq5")
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_CONTROL_EXTRA
  ${debian}/conffiles ${debian}/triggers ${debian}/postinst ${debian}/prerm ${debian}/postrm)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
include(CPack)
