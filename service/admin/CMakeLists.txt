# admin: the admin port of a node, with metrics, health checks, the JSON API and the dashboard. It includes quern::http.
file(GLOB own CONFIGURE_DEPENDS dashboard/*.html dashboard/*.css dashboard/*.js dashboard/*.svg)
include(chart_library.cmake)
quern_find_chart_library(chart_library /usr/share/javascript/chart.js/chart.min.js)
set(embedded ${CMAKE_CURRENT_BINARY_DIR}/dashboard_files.cc)
add_custom_command(
  OUTPUT ${embedded}
  COMMAND ${CMAKE_COMMAND} -Doutput=${embedded} "-Down=$<JOIN:${own},|>" "-Dchart_library=${chart_library}" -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
  DEPENDS embed.cmake ${own} ${chart_library}
  VERBATIM)

include(src/methods/files.cmake)

quern_cc_library(
  NAME admin
  HDRS
    include/quern/admin/internal/timeline_sources.h
    include/quern/admin/limits.h
    include/quern/admin/options.h
    include/quern/admin/server.h
  SRCS
    src/base/fields.cc
    src/base/process_usage.cc
    src/cluster/audience.cc
    src/cluster/cluster_api.cc
    src/cluster/exchange.cc
    src/cluster/gateway_routes.cc
    src/cluster/peer_calls.cc
    src/cluster/peer_server.cc
    src/front/access.cc
    src/front/json_api.cc
    src/front/routes.cc
    src/json/layout_schema.cc
    src/json/state_json.cc
    ${method_srcs}
    src/server.cc
    src/timeline/timeline_keeper.cc
    src/timeline/timeline_record.cc
    ${embedded}
  DEPS quern::runtime quern::remoting quern::cluster quern::datacenter quern::channel_actors quern::http
  PRIVATE_DEPS quern::admin_proto quern::support absl::str_format absl::strings absl::synchronization absl::time Threads::Threads)
quern_unit(quern_admin methods COLD src/methods src/cluster)
quern_unit(quern_admin timeline COLD src/timeline src/local/timeline src/local/given_up_actors)
quern_unit(quern_admin reports COLD src/)
quern_include_sources(quern_admin service/http)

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
