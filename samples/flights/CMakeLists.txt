# flights: counts real flights in two datacenters, kills a node, and checks every number.

if(NOT TARGET quern_node OR NOT TARGET quern_control_plane_nats)
  return()
endif()

pkg_check_modules(FLIGHTS_ARCHIVE IMPORTED_TARGET GLOBAL libarchive zlib)
find_path(FLIGHTS_CSV_INCLUDE_DIR csv.h)  # libcsv has no file for pkg-config
find_library(FLIGHTS_CSV_LIBRARY csv)
find_path(FLIGHTS_CLI11_INCLUDE_DIR CLI/CLI.hpp)
# Where NATS is an optional part, a missing package switches it off for this folder alone.
quern_part_needs(NATS FLIGHTS_ARCHIVE_FOUND "the sample flights" libarchive)
quern_part_needs(NATS FLIGHTS_CSV_INCLUDE_DIR "the sample flights" libcsv)
quern_part_needs(NATS FLIGHTS_CSV_LIBRARY "the sample flights" libcsv)
quern_part_needs(NATS FLIGHTS_CLI11_INCLUDE_DIR "the sample flights" CLI11)
if(NOT QUERN_BUILD_NATS)
  return()
endif()
add_library(Found::FLIGHTS_CSV INTERFACE IMPORTED GLOBAL)
target_include_directories(Found::FLIGHTS_CSV INTERFACE ${FLIGHTS_CSV_INCLUDE_DIR})
target_link_libraries(Found::FLIGHTS_CSV INTERFACE ${FLIGHTS_CSV_LIBRARY})

# The code that runs once per flight. It is optimised, and needs neither actors nor a network.
quern_cc_library(
  NAME flights_core
  INCLUDE ..
  HDRS batch.h cells.h import.h table.h verifier.h
  SRCS batch.cc import.cc table.cc verifier.cc
  DEPS quern::runtime_base absl::strings absl::time Found::FLIGHTS_CSV PkgConfig::FLIGHTS_ARCHIVE
  COLD)

# The program: the actors, the node and the launcher.
quern_sample_program(
  NAME flights
  SRCS demo.cc dev_cluster.cc main.cc process.cc serve.cc
  DEPS quern::flights_core quern::node quern::datacenter quern::control_plane_nats absl::cleanup absl::synchronization)
target_include_directories(quern_sample_flights SYSTEM PRIVATE ${FLIGHTS_CLI11_INCLUDE_DIR})
target_compile_definitions(quern_sample_flights PRIVATE FLIGHTS_DATA_DIR="${CMAKE_CURRENT_SOURCE_DIR}/data")
