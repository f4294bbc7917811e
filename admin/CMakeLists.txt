# admin: the admin port of a node, with metrics, health checks, the JSON API and the dashboard; and its HTTP port for services.
file(GLOB own CONFIGURE_DEPENDS dashboard/*.html dashboard/*.css dashboard/*.js dashboard/*.svg)
include(chart_library.cmake)
quern_find_chart_library(chart_library /usr/share/javascript/chart.js/chart.min.js)
set(embedded ${CMAKE_CURRENT_BINARY_DIR}/dashboard_files.cc)
add_custom_command(
  OUTPUT ${embedded}
  COMMAND ${CMAKE_COMMAND} -Doutput=${embedded} "-Down=$<JOIN:${own},|>" "-Dchart_library=${chart_library}" -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
  DEPENDS embed.cmake ${own} ${chart_library}
  VERBATIM)

if(QUERN_BUILD_TLS)
  set(tls_source src/http/tls_stream.cc)
  set(tls_deps quern::support_tls OpenSSL::Crypto OpenSSL::SSL)
else()
  set(tls_source src/http/without_tls.cc)
endif()

if(QUERN_JSON_INCLUDE_DIR)
  set(json_source src/json/json_tree.cc)
else()
  set(json_source src/json/without_json.cc)
endif()
include(src/methods/files.cmake)

quern_cc_library(
  NAME admin
  HDRS
    include/quern/admin/http_limits.h
    include/quern/admin/http_options.h
    include/quern/admin/http_port.h
    include/quern/http.h
    include/quern/json.h
    include/quern/admin/limits.h
    include/quern/admin/options.h
    include/quern/admin/server.h
  SRCS
    src/base/fields.cc
    src/base/process_usage.cc
    src/base/text.cc
    src/base/thread_pool.cc
    src/cluster/audience.cc
    src/cluster/cluster_api.cc
    src/cluster/exchange.cc
    src/cluster/gateway_routes.cc
    src/cluster/peer_calls.cc
    src/cluster/peer_server.cc
    src/front/access.cc
    src/front/json_api.cc
    src/front/routes.cc
    src/http/connection_set.cc
    src/http/http_connection.cc
    src/http/http_rules.cc
    src/http/http_server.cc
    src/json/layout_schema.cc
    src/json/message_json.cc
    src/json/plain_json.cc
    src/json/state_json.cc
    src/json/struct_reader.cc
    src/json/typed_values.cc
    src/json/typed_body.cc
    src/json/schema_descriptors.cc
    ${method_srcs}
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
    src/server.cc
    ${embedded}
    ${json_source}
    ${tls_source}
  DEPS quern::runtime quern::remoting quern::cluster quern::datacenter quern::channel_actors
  PRIVATE_DEPS quern::admin_proto quern::support absl::str_format absl::strings absl::synchronization absl::time Boost::headers Threads::Threads ${tls_deps})
quern_unit(quern_admin http src/http)
quern_unit(quern_admin service src/service src/json/plain_json src/json/struct_reader src/json/typed_values ${json_source})
quern_unit(quern_admin methods COLD src/methods src/cluster)
quern_unit(quern_admin reports COLD src/)

if(TARGET quern_admin AND QUERN_JSON_INCLUDE_DIR)
  target_include_directories(quern_admin SYSTEM PRIVATE ${QUERN_JSON_INCLUDE_DIR})
endif()

# otlp: sends spans to a collector of OpenTelemetry.
quern_cc_library(
  NAME otlp
  HDRS
    include/quern/admin/otlp_exporter.h
    include/quern/admin/otlp_limits.h
  SRCS
    src/otlp/collector.cc
    src/otlp/otlp_exporter.cc
    src/otlp/otlp_json.cc
    src/otlp/span_queue.cc
  DEPS quern::runtime
  PRIVATE_DEPS absl::strings absl::synchronization absl::time protobuf::libprotobuf quern::support quern::support_http Threads::Threads
  COLD)

if(QUERN_BUILD_FUZZ)
  # The fuzzer needs coverage information from the code that it tests.
  target_compile_options(quern_admin PRIVATE -fsanitize=fuzzer-no-link)
  add_subdirectory(fuzz)
endif()
