# Stores of earlier versions, and the services that have written them. README.md says what may be changed here.
if(NOT TARGET quern_datacenter)
  return()
endif()

# quern_compat_test(NAME n SRCS .. DEPS .. ..): as quern_cc_test.
function(quern_compat_test)
  cmake_parse_arguments(A "" "NAME" "" ${ARGN})
  quern_cc_test(${ARGN} OWN_OPTIONS)
  if(TARGET ${A_NAME})
    target_compile_options(${A_NAME} PRIVATE -O0 -Wno-deprecated-declarations)
  endif()
endfunction()

# What users stored opens whole.
quern_compat_test(
  NAME quern_compat_records_test
  SRCS records_test.cc
  DEPS quern::datacenter quern::cluster_proto quern::control_plane_embedded quern::runtime_testing)
quern_compat_test(
  NAME quern_compat_store_test
  SRCS store_test.cc
  DEPS quern::datacenter quern::control_plane_nats
  LABELS integration
  TIMEOUT 120)
if(TARGET quern_compat_records_test)
  file(ARCHIVE_EXTRACT INPUT ${CMAKE_CURRENT_SOURCE_DIR}/records/jetstream.tar.gz DESTINATION ${CMAKE_CURRENT_BINARY_DIR})
  target_compile_definitions(quern_compat_records_test
                             PRIVATE QUERN_COMPAT_RECORDS="${CMAKE_CURRENT_SOURCE_DIR}/records/records.txt")
  target_compile_definitions(quern_compat_store_test
                             PRIVATE QUERN_COMPAT_STORE="${CMAKE_CURRENT_BINARY_DIR}/jetstream")
endif()

add_subdirectory(ffa97f91)
add_subdirectory(0d90d340)
add_subdirectory(f4bfc071)
add_subdirectory(67b7660c)
