# What an operator sees of a service: its calls, its own settings, its stored records, and its run under `quern dev`.
if(NOT TARGET quern_node OR NOT QUERN_BUILD_TOML)
  return()
endif()
quern_cc_test(
  NAME quern_service_metrics_test
  SRCS app_settings_test.cc call_metrics_test.cc state_marks_test.cc ../../../examples/service_metrics_test.cc
  DEPS quern::node quern::admin_proto quern::runtime_testing absl::strings)
target_include_directories(quern_service_metrics_test PRIVATE ${PROJECT_SOURCE_DIR}/service/admin/src ${PROJECT_SOURCE_DIR}/service/http/src ${PROJECT_SOURCE_DIR}/service/node/src
                                                              ${PROJECT_SOURCE_DIR}/runtime/src)

find_package(Python3 REQUIRED COMPONENTS Interpreter)
foreach(suite Http Data)
  string(TOLOWER ${suite} name)
  add_test(NAME tools.dev_${name} COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/dev_service_test.py
                                          $<TARGET_FILE:quern_tool> $<TARGET_FILE:quern_shop_node> ${suite}Test)
  set_tests_properties(tools.dev_${name} PROPERTIES LABELS integration TIMEOUT 600)
endforeach()
