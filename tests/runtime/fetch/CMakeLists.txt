# Fetch() against servers that misbehave, and the way of a provider's error through a service.
if(NOT TARGET quern_fetch OR NOT TARGET quern_node_testing)
  return()
endif()
quern_cc_test(
  NAME quern_fetch_test
  SRCS provider_error_test.cc trusted_cas_test.cc
  DEPS quern::node_testing quern::fetch absl::strings
  LABELS integration)
target_include_directories(quern_fetch_test PRIVATE ${PROJECT_SOURCE_DIR}/runtime/providers/curl/src)

quern_cc_binary(NAME quern_fetch_client SRCS fetch_client.cc DEPS quern::fetch UNOPTIMISED)
find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME fetch.peers COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/peers_test.py $<TARGET_FILE:quern_fetch_client>)
set_tests_properties(fetch.peers PROPERTIES LABELS integration TIMEOUT 600)
