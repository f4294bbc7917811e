# flights: counts real flights in two datacenters, kills a node, and checks every number.

if(NOT TARGET quern_datacenter OR NOT TARGET quern_control_plane_nats)
  return()
endif()

quern_proto_library(NAME flights_proto SRCS flights.proto)

find_package(ZLIB REQUIRED GLOBAL)

# flights_core: input, counting, verification, options and report. Needs neither a node nor a
# network.
quern_cc_library(
  NAME flights_core
  INCLUDE ..
  HDRS
    airports.h
    batcher.h
    byte_source.h
    cell_text.h
    child_process.h
    csv_records.h
    csv_table.h
    fleet.h
    flight_csv.h
    flight_import.h
    holding_state_store.h
    interrupt.h
    latency_histogram.h
    limits.h
    options.h
    prepared_input.h
    progress_meter.h
    reader_work.h
    report.h
    survey.h
    text_source.h
    time_of_day.h
    totals.h
    verifier.h
    whole_number.h
    zstd_file.h
  SRCS
    airports.cc
    batcher.cc
    byte_source.cc
    cell_text.cc
    child_process.cc
    csv_records.cc
    csv_table.cc
    fleet.cc
    flight_csv.cc
    flight_import.cc
    holding_state_store.cc
    interrupt.cc
    options.cc
    prepared_input.cc
    progress_meter.cc
    reader_work.cc
    report.cc
    survey.cc
    text_source.cc
    time_of_day.cc
    totals.cc
    verifier.cc
    whole_number.cc
    zstd_file.cc
  DEPS quern::runtime_base quern::flights_proto quern::support quern::support_process absl::synchronization
  PRIVATE_DEPS absl::strings PkgConfig::ZSTD ZLIB::ZLIB
  COLD)
# CLI11 is large, and runs once.
set_source_files_properties(options.cc PROPERTIES COMPILE_OPTIONS -O0 SKIP_PRECOMPILE_HEADERS ON)

# flights_actors: the airports and readers that a node hosts.
quern_cc_library(
  NAME flights_actors
  INCLUDE ..
  HDRS
    airport.h
    api.h
    courier.h
    reader.h
    this_node.h
  SRCS
    airport.cc
    courier.cc
    reader.cc
    this_node.cc
  DEPS quern::flights_core quern::runtime)

# The program: the launcher and the node process.
quern_sample_program(
  NAME flights
  SRCS
    control_planes.cc
    demo.cc
    dev_cluster.cc
    disturbance.cc
    link.cc
    main.cc
    node_main.cc
    readers.cc
    run_folder.cc
  DEPS quern::flights_core quern::flights_actors quern::control_plane_nats quern::datacenter quern::node
       absl::synchronization)
target_compile_definitions(quern_sample_flights PRIVATE FLIGHTS_DATA_DIR="${CMAKE_CURRENT_SOURCE_DIR}/data")
