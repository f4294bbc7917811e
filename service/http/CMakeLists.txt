# http: the HTTP port of a service, which exposes grains and topics.
file(READ src/service/live.js live_script)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS src/service/live.js)
configure_file(src/service/live_script.cc.in live_script.cc @ONLY)
quern_cc_library(
  NAME http
  HDRS
    include/quern/admin/http_options.h
    include/quern/admin/http_port.h
    include/quern/admin/http_routes.h
    include/quern/http.h
  SRCS
    src/service/answers.cc
    src/service/call_request.cc
    src/service/calls.cc
    src/service/exposed_api.cc
    src/service/gatekeeper.cc
    src/service/history_streams.cc
    src/service/hooks.cc
    src/service/http_call.cc
    src/service/http_port.cc
    src/service/json_schemas.cc
    src/service/key_scope.cc
    src/service/open_streams.cc
    src/service/openapi.cc
    src/service/path_pattern.cc
    src/service/route.cc
    src/service/route_actor.cc
    src/service/service_routes.cc
    src/service/topic_feed.cc
    src/service/topic_streams.cc
    ${CMAKE_CURRENT_BINARY_DIR}/live_script.cc
  DEPS quern::runtime quern::channel_system quern::json quern::http_server
  PRIVATE_DEPS quern::remoting quern::support absl::str_format absl::strings absl::synchronization absl::time Boost::headers protobuf::libprotobuf
               Threads::Threads)
quern_include_sources(quern_http service/web)
quern_unit(quern_http describe COLD src/service/exposed_api src/service/history_streams src/service/http_port src/service/json_schemas src/service/openapi)

if(QUERN_BUILD_FUZZ)
  # The fuzzer needs coverage information from the code that it tests.
  target_compile_options(quern_http PRIVATE -fsanitize=fuzzer-no-link)
  add_subdirectory(fuzz)
endif()
