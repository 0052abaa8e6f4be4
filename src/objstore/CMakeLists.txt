lakestream_library(objstore
  SOURCES forwarding.cc get_tail.cc iterator.cc object_key.cc throttle.cc
  DEPS base codec runtime)

lakestream_test(objstore_iterator
  SOURCES iterator_test.cc
  DEPS objstore objstore_memory runtime_sim)

add_subdirectory(local)
add_subdirectory(memory)
add_subdirectory(wrap)
add_subdirectory(testing)
add_subdirectory(s3)
add_subdirectory(cloud)

# Apart from the interface: it links every back end.
lakestream_library(objstore_open
  SOURCES open_object_store.cc
  DEPS objstore
  PRIVATE_DEPS objstore_cloud objstore_local objstore_memory)

lakestream_fuzz(object_key DEPS objstore)
