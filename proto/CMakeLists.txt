quern_proto_library(NAME wire_proto SRCS quern/wire/v1/stream.proto quern/wire/v1/wire.proto)
quern_proto_library(NAME cluster_proto SRCS quern/cluster/v1/cluster.proto DEPS quern::wire_proto)
quern_proto_library(NAME datacenter_proto SRCS quern/datacenter/v1/datacenter.proto
                    DEPS quern::cluster_proto)
quern_proto_library(NAME gossip_proto SRCS quern/gossip/v1/messaging.proto quern/gossip/v1/swim.proto DEPS quern::wire_proto)
quern_proto_library(NAME channel_wire_proto SRCS quern/channel/v1/channel.proto)
quern_proto_library(NAME topic_proto SRCS quern/channel/v1/topic.proto)
