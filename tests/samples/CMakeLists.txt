if(NOT TARGET quern_sample_flights)
  return()
endif()
quern_cc_test(
  NAME quern_flights_test
  SRCS byte_pieces.h cell_text_test.cc child_process_test.cc csv_records_test.cc fleet_test.cc
       flight_csv_test.cc flight_import_test.cc flight_options_test.cc flight_report_test.cc
       flight_totals_test.cc flight_verifier_test.cc holding_state_store_test.cc reader_work_test.cc
       temp_file.h text_source_test.cc time_of_day_test.cc whole_number_test.cc
  DEPS quern::flights_core PkgConfig::ZSTD ZLIB::ZLIB)
target_compile_definitions(quern_flights_test PRIVATE
  FLIGHTS_DATA_DIR="${PROJECT_SOURCE_DIR}/samples/flights/data")

quern_cc_test(
  NAME quern_flights_actors_test
  SRCS reader_test.cc temp_file.h
  DEPS quern::flights_actors)
target_compile_definitions(quern_flights_actors_test PRIVATE
  FLIGHTS_DATA_DIR="${PROJECT_SOURCE_DIR}/samples/flights/data")

quern_cc_test(
  NAME quern_flights_demo_test
  SRCS demo_run.cc demo_test.cc demo_run.h temp_file.h
  DEPS quern::flights_core
  LABELS integration
  TIMEOUT 180
  SERIAL)
target_compile_definitions(quern_flights_demo_test PRIVATE
  FLIGHTS_DATA_DIR="${PROJECT_SOURCE_DIR}/samples/flights/data"
  FLIGHTS_PROGRAM="$<TARGET_FILE:quern_sample_flights>")
add_dependencies(quern_flights_demo_test quern_sample_flights)
