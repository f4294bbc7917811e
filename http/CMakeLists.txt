# http: the HTTP port of a service, which exposes grains and topics.
quern_cc_library(
  NAME http
  HDRS
    include/quern/admin/http_options.h
    include/quern/admin/http_port.h
    include/quern/http.h
  SRCS
    src/service/answers.cc
    src/service/call_request.cc
    src/service/calls.cc
    src/service/event_streams.cc
    src/service/exposed_api.cc
    src/service/gatekeeper.cc
    src/service/http_port.cc
    src/service/json_schemas.cc
    src/service/openapi.cc
    src/service/service_routes.cc
  DEPS quern::runtime quern::channel_system quern::json quern::http_server
  PRIVATE_DEPS quern::remoting quern::support absl::str_format absl::strings absl::synchronization absl::time protobuf::libprotobuf
               Threads::Threads)
quern_include_sources(quern_http web)

if(QUERN_BUILD_FUZZ)
  # The fuzzer needs coverage information from the code that it tests.
  target_compile_options(quern_http PRIVATE -fsanitize=fuzzer-no-link)
  add_subdirectory(fuzz)
endif()
