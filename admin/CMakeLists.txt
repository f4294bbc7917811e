# admin: the admin port of a node, with metrics, health checks, the JSON API and the dashboard.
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

quern_cc_library(
  NAME admin
  HDRS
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
    src/http/http_connection.cc
    src/http/http_server.cc
    src/json/layout_schema.cc
    src/json/message_json.cc
    src/json/state_json.cc
    src/json/typed_body.cc
    src/json/schema_descriptors.cc
    src/local/health.cc
    src/local/node_metrics.cc
    src/local/timeline.cc
    src/methods/datacenters.cc
    src/methods/down.cc
    src/methods/handlers.cc
    src/methods/history.cc
    src/methods/layouts.cc
    src/methods/listings.cc
    src/methods/method.cc
    src/methods/overview.cc
    src/methods/parked.cc
    src/methods/prepared_message.cc
    src/methods/member_servers.cc
    src/methods/problems.cc
    src/methods/state.cc
    src/methods/steering.cc
    src/methods/store_loss.cc
    src/methods/targets.cc
    src/methods/wait_graph.cc
    src/server.cc
    ${embedded}
    ${tls_source}
  DEPS quern::runtime quern::remoting quern::cluster quern::datacenter
  PRIVATE_DEPS quern::admin_proto quern::channel_actors quern::support absl::str_format absl::strings absl::synchronization Boost::headers Threads::Threads ${tls_deps}
  COLD)
quern_unit(quern_admin http src/http)
quern_unit(quern_admin methods src/methods src/cluster)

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
