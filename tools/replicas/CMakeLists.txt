# quern replicas: raises the replicas of streams in NATS.
if(NOT TARGET quern_control_plane_nats)
  quern_cc_library(NAME tools_replicas SRCS without_nats.cc DEPS quern::tools INTERNAL)
  return()
endif()

quern_cc_library(
  NAME tools_replicas
  INCLUDE ../..
  HDRS jetstream_api.h
  SRCS jetstream_api.cc replicas.cc
  DEPS quern::tools quern::control_plane_nats
  PRIVATE_DEPS quern::channel_nats quern::node quern::support absl::strings Boost::headers
  COLD INTERNAL)
target_include_directories(quern_tools_replicas PRIVATE ${PROJECT_SOURCE_DIR}/cluster/providers/nats/src)  # json_fields.h
