# Stores of earlier versions, and the services that have written them. README.md says what may be changed here.
quern_cc_test(
  NAME quern_compat_test
  SRCS records_test.cc store_test.cc 0d90d340/snapshots.cc
  DEPS quern::admin quern::cluster_proto quern::control_plane_embedded quern::control_plane_nats quern::runtime_testing
  LABELS integration)
file(ARCHIVE_EXTRACT INPUT ${CMAKE_CURRENT_SOURCE_DIR}/records/jetstream.tar.gz DESTINATION ${CMAKE_CURRENT_BINARY_DIR})
target_compile_definitions(
  quern_compat_test PRIVATE QUERN_COMPAT_RECORDS="${CMAKE_CURRENT_SOURCE_DIR}/records/records.txt" QUERN_COMPAT_STORE="${CMAKE_CURRENT_BINARY_DIR}/jetstream"
                            QUERN_COMPAT_SNAPSHOTS="${CMAKE_CURRENT_SOURCE_DIR}/0d90d340/data/snapshots")

add_subdirectory(ffa97f91)
add_subdirectory(0d90d340)
add_subdirectory(f4bfc071)
add_subdirectory(67b7660c)
