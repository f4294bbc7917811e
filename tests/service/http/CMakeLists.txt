# The HTTP port: JSON, what a retry with an idempotency key may repeat, and real nodes that are called over HTTP.
quern_cc_test(
  NAME quern_http_test
  SRCS json_test.cc keyed_call_test.cc listener_test.cc openapi_file_test.cc keys/effects_test.cc keys/nested_calls_test.cc
       keys/required_keys_test.cc keys/retries_test.cc keys/same_request_test.cc ../../../service/http/fuzz/call_fuzz.cc
       ../../examples/service_test.cc
  DEPS quern::node_testing quern::runtime_testing Boost::headers protobuf::libprotobuf)
target_include_directories(quern_http_test PRIVATE ${PROJECT_SOURCE_DIR}/service/http/fuzz ../../runtime)
quern_include_sources(quern_http_test service/http)

quern_cc_binary(NAME quern_http_node SRCS node.cc routes.cc DEPS quern::node protobuf::libprotobuf UNOPTIMISED)
foreach(suite calls access limits memory openapi routes todo_backend streams)
  add_test(NAME http.${suite} COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${suite}_test.py)
  set_tests_properties(http.${suite} PROPERTIES LABELS integration TIMEOUT 400 ENVIRONMENT
                       "HTTP_NODE=$<TARGET_FILE:quern_http_node>;SCHEMATHESIS_VENV=${PROJECT_BINARY_DIR}/schemathesis")
endforeach()
target_include_directories(quern_http_node PRIVATE ${PROJECT_SOURCE_DIR}/service/http/fuzz)
