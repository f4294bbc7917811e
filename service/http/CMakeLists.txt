# The HTTP port of a service, and the JSON and the server that it shares with the admin port.
if(QUERN_BUILD_TLS)
  set(tls_source src/server/tls_stream.cc)
  set(tls_deps quern::support_tls OpenSSL::Crypto OpenSSL::SSL)
else()
  set(tls_source src/server/without_tls.cc)
endif()

# json: messages and states to and from JSON.
quern_cc_library(
  NAME json
  HDRS
    include/quern/http/limits.h
    include/quern/json.h
  SRCS
    src/text/text.cc
    src/json/decoded_size.cc
    src/json/json_tree.cc
    src/json/message_json.cc
    src/json/plain_json.cc
    src/json/required_fields.cc
    src/json/schema_descriptors.cc
    src/json/struct_reader.cc
    src/json/text_fields.cc
    src/json/typed_body.cc
    src/json/typed_values.cc
  DEPS quern::runtime
  PRIVATE_DEPS quern::support absl::str_format absl::strings absl::synchronization absl::time Boost::headers protobuf::libprotobuf)
quern_unit(quern_json descriptors COLD src/json/decoded_size src/json/message_json src/json/required_fields src/json/schema_descriptors src/json/text_fields src/json/typed_body)
quern_unit(quern_json parser src/json/json_tree)

# http_server: the server under both ports.
quern_cc_library(
  NAME http_server PRIVATE
  SRCS
    src/server/budget.cc
    src/server/thread_pool.cc
    src/server/connection_set.cc
    src/server/http_connection.cc
    src/server/http_rules.cc
    src/server/http_server.cc
    src/server/listener.cc
    src/server/output_queue.cc
    src/server/proxies.cc
    src/server/request_parser.cc
    ${tls_source}
  DEPS quern::runtime
  PRIVATE_DEPS quern::json quern::remoting quern::support absl::hash absl::strings absl::synchronization absl::time Boost::headers
               Threads::Threads ${tls_deps})

# http: the HTTP port of a service, which exposes grains and topics.
file(READ src/port/live.js live_script)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS src/port/live.js)
configure_file(src/port/live_script.cc.in live_script.cc @ONLY)
quern_cc_library(
  NAME http
  HDRS
    include/quern/http/options.h
    include/quern/admin/http_port.h
    include/quern/http/routes.h
    include/quern/http.h
  SRCS
    src/port/answers.cc
    src/port/call_request.cc
    src/port/calls.cc
    src/port/exposed_api.cc
    src/port/gatekeeper.cc
    src/port/history_streams.cc
    src/port/hooks.cc
    src/port/http_call.cc
    src/port/http_port.cc
    src/port/json_schemas.cc
    src/port/key_scope.cc
    src/port/open_streams.cc
    src/port/openapi.cc
    src/port/path_pattern.cc
    src/port/route.cc
    src/port/route_actor.cc
    src/port/service_routes.cc
    src/port/topic_feed.cc
    src/port/topic_streams.cc
    ${CMAKE_CURRENT_BINARY_DIR}/live_script.cc
  DEPS quern::runtime quern::channel_system quern::json quern::http_server
  PRIVATE_DEPS quern::remoting quern::support absl::str_format absl::strings absl::synchronization absl::time Boost::headers protobuf::libprotobuf
               Threads::Threads)
quern_unit(quern_http describe COLD src/port/exposed_api src/port/history_streams src/port/http_port src/port/json_schemas src/port/openapi)

if(QUERN_BUILD_FUZZ)
  # The fuzzer needs coverage information from the code that it tests.
  foreach(target quern_json quern_http_server quern_http)
    target_compile_options(${target} PRIVATE -fsanitize=fuzzer-no-link)
  endforeach()
  add_subdirectory(fuzz)
endif()
