# The promises of commit ffa97f91, in three units. They need a build with all parts.
if(NOT (QUERN_BUILD_ETCD AND QUERN_BUILD_SQLITE AND QUERN_BUILD_TOML AND TARGET quern_tool))
  return()
endif()
find_package(Python3 REQUIRED COMPONENTS Interpreter)

quern_compat_test(
  NAME quern_compat_ffa97f91_test
  SRCS programs/kits.cc programs/messaging.cc programs/node.cc programs/own_parts.cc
  DEPS quern::node quern::node_testing quern::channel_actors quern::remoting_testing quern::runtime_testing
  LABELS integration)

# This source is only compiled.
add_custom_command(
  OUTPUT api.cc
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/api_source.py ${CMAKE_CURRENT_SOURCE_DIR}/api.txt api.cc
  DEPENDS api_source.py api.txt)
add_library(quern_compat_api OBJECT api.cc)
target_link_libraries(quern_compat_api PRIVATE quern_options quern::quern quern::control_plane_testing quern::node_testing
                                               quern::remoting_testing quern::runtime_testing GTest::gmock)
target_compile_options(quern_compat_api PRIVATE -O0 -Wno-deprecated-declarations)

add_executable(quern_compat_shop shop/main.cc shop/records.cc shop/serve.cc)
target_link_libraries(quern_compat_shop PRIVATE quern_options quern::quern protobuf::libprotobuf)
target_compile_options(quern_compat_shop PRIVATE -O0 -Wno-deprecated-declarations)
quern_compile_in_units(quern_compat_shop)

# quern_compat_cases(script class case..)
function(quern_compat_cases script class)
  foreach(case ${ARGN})
    add_test(NAME compat.${case} COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${class}.test_${case})
    set_tests_properties(compat.${case} PROPERTIES LABELS integration TIMEOUT 180 ENVIRONMENT
                         "QUERN_COMPAT_SHOP=$<TARGET_FILE:quern_compat_shop>;QUERN_COMPAT_TOOL=$<TARGET_FILE:quern_tool>")
  endforeach()
endfunction()
quern_compat_cases(stores_test.py StoresTest sqlite export nats etcd)
quern_compat_cases(operation_test.py OperationTest settings admin tool_on_a_cluster tool_alone)
