# The admin port: its parts, and real nodes that are asked over HTTP.
quern_cc_test(
  NAME quern_admin_test
  SRCS inspector_test.cc merging_test.cc message_json_test.cc process_usage_test.cc state_json_test.cc
       timeline_record_test.cc
       ${PROJECT_SOURCE_DIR}/service/admin/fuzz/request_fuzz.cc
  DEPS quern::admin quern::admin_proto quern::channel_actors quern::runtime_testing)
target_include_directories(quern_admin_test PRIVATE ${PROJECT_SOURCE_DIR}/service/admin/fuzz)
quern_include_sources(quern_admin_test service/admin service/http service/durable cluster/channel)

quern_cc_binary(NAME quern_admin_node SRCS node.cc DEPS quern::node quern::admin_proto)
find_package(Python3 REQUIRED COMPONENTS Interpreter)
foreach(suite api datacenters http)
  add_test(NAME admin.${suite} COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${suite}_test.py)
  set_tests_properties(admin.${suite} PROPERTIES LABELS integration TIMEOUT 300 ENVIRONMENT ADMIN_NODE=$<TARGET_FILE:quern_admin_node>)
endforeach()
add_test(NAME admin.chart_library COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/chart_library_test.py)
set_tests_properties(admin.chart_library PROPERTIES LABELS integration TIMEOUT 120 ENVIRONMENT CMAKE=${CMAKE_COMMAND})
