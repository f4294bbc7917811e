# Log levels, traces, and the page of metrics.
quern_cc_test(
  NAME quern_telemetry_test
  SRCS log_levels_test.cc tracing_test.cc ../../../examples/telemetry_test.cc
  DEPS quern::runtime quern::runtime_testing absl::strings absl::synchronization)

if(TARGET quern_node)
  quern_cc_test(
    NAME quern_node_telemetry_test
    SRCS metrics_page_test.cc ../../../examples/otlp_test.cc
    DEPS quern::node quern::otlp absl::strings absl::synchronization absl::flat_hash_map
    LABELS integration)
  target_include_directories(quern_node_telemetry_test PRIVATE ${PROJECT_SOURCE_DIR}/cluster/channel/src ${PROJECT_SOURCE_DIR}/service/durable/src ${PROJECT_SOURCE_DIR}/cluster/src)

  find_package(Python3 REQUIRED COMPONENTS Interpreter)
  quern_cc_binary(NAME quern_traced_node SRCS traced_node.cc DEPS quern::node UNOPTIMISED)
  add_test(NAME integration.otlp COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/otlp_test.py
                                         $<TARGET_FILE:quern_traced_node>)
  set_tests_properties(integration.otlp PROPERTIES LABELS integration TIMEOUT 300)
endif()
