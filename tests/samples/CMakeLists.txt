if(NOT TARGET quern_sample_flights)
  return()
endif()
set(data FLIGHTS_DATA_DIR="${PROJECT_SOURCE_DIR}/samples/flights/data")

quern_cc_test(
  NAME quern_flights_test
  SRCS counting_test.cc import_test.cc temp_file.h
  DEPS quern::flights_core quern::runtime quern::node rapidcheck)
target_compile_definitions(quern_flights_test PRIVATE ${data})

quern_cc_test(
  NAME quern_flights_demo_test
  SRCS demo_run.cc demo_test.cc demo_run.h temp_file.h
  DEPS quern::flights_core quern::runtime protobuf::libprotobuf
  LABELS integration
  TIMEOUT 180
  SERIAL)
target_compile_definitions(quern_flights_demo_test PRIVATE ${data} FLIGHTS_PROGRAM="$<TARGET_FILE:quern_sample_flights>")
add_dependencies(quern_flights_demo_test quern_sample_flights)
