quern_proto_library(NAME wire_proto SRCS quern/wire/v1/stream.proto quern/wire/v1/wire.proto)
quern_proto_library(NAME cluster_proto SRCS quern/cluster/v1/cluster.proto DEPS quern::wire_proto)
quern_proto_library(NAME datacenter_proto SRCS quern/datacenter/v1/datacenter.proto
                    DEPS quern::cluster_proto)
file(GLOB gossip_protos CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} quern/gossip/v1/*.proto)
if(gossip_protos)
  quern_proto_library(NAME gossip_proto SRCS ${gossip_protos} DEPS quern::wire_proto)
endif()
