# The admin port: its parts, what an operator sees of a service, and real nodes that are asked over HTTP.
quern_cc_test(
  NAME quern_admin_test
  SRCS inspector_test.cc merging_test.cc message_json_test.cc process_usage_test.cc state_json_test.cc timeline_record_test.cc
       metrics/app_settings_test.cc metrics/call_metrics_test.cc metrics/state_marks_test.cc telemetry/metrics_page_test.cc
       ../../../service/admin/fuzz/request_fuzz.cc ../../examples/otlp_test.cc ../../examples/service_metrics_test.cc
  DEPS quern::node quern::otlp quern::admin_proto quern::runtime_testing absl::flat_hash_map absl::strings absl::synchronization)
target_include_directories(quern_admin_test PRIVATE ${PROJECT_SOURCE_DIR}/service/admin/fuzz)
quern_include_sources(quern_admin_test service/admin service/http service/durable service/node cluster/channel cluster runtime)

quern_cc_binary(NAME quern_admin_node SRCS node.cc DEPS quern::node quern::admin_proto)
foreach(suite api datacenters http)
  add_test(NAME admin.${suite} COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${suite}_test.py)
  set_tests_properties(admin.${suite} PROPERTIES LABELS integration TIMEOUT 300 ENVIRONMENT ADMIN_NODE=$<TARGET_FILE:quern_admin_node>)
endforeach()
add_test(NAME admin.chart_library COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/chart_library_test.py)
set_tests_properties(admin.chart_library PROPERTIES LABELS integration TIMEOUT 120 ENVIRONMENT CMAKE=${CMAKE_COMMAND})

quern_cc_binary(NAME quern_traced_node SRCS telemetry/traced_node.cc DEPS quern::node UNOPTIMISED)
add_test(NAME integration.otlp COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/telemetry/otlp_test.py $<TARGET_FILE:quern_traced_node>)
set_tests_properties(integration.otlp PROPERTIES LABELS integration TIMEOUT 300)

add_subdirectory(dashboard)
foreach(suite Http Data)
  string(TOLOWER ${suite} name)
  add_test(NAME tools.dev_${name} COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/metrics/dev_service_test.py
                                          $<TARGET_FILE:quern_tool> $<TARGET_FILE:quern_shop_node> ${suite}Test)
  set_tests_properties(tools.dev_${name} PROPERTIES LABELS integration TIMEOUT 600)
endforeach()
