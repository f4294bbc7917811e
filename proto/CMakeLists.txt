quern_proto_library(NAME wire_proto SRCS quern/wire/v1/stream.proto quern/wire/v1/wire.proto)
quern_proto_library(NAME cluster_proto SRCS quern/cluster/v1/ask_batch.proto quern/cluster/v1/cluster.proto
                    quern/cluster/v1/datacenter_lookup.proto quern/cluster/v1/fitness.proto quern/cluster/v1/name.proto
                    quern/cluster/v1/roll.proto DEPS quern::wire_proto)
quern_proto_library(NAME lock_proto COLD SRCS quern/cluster/v1/lock.proto)
quern_proto_library(NAME datacenter_proto COLD SRCS quern/datacenter/v1/datacenter.proto quern/datacenter/v1/home.proto
                    quern/datacenter/v1/erase.proto
                    quern/datacenter/v1/inspect.proto
                    quern/datacenter/v1/topic_relay.proto
                    quern/datacenter/v1/relay.proto
                    DEPS quern::cluster_proto)
quern_proto_library(NAME gossip_proto SRCS quern/gossip/v1/messaging.proto quern/gossip/v1/swim.proto DEPS quern::wire_proto)
quern_proto_library(NAME channel_wire_proto SRCS quern/channel/v1/channel.proto)
quern_proto_library(NAME topic_proto SRCS quern/channel/v1/topic.proto)
quern_proto_library(NAME admin_proto COLD SRCS quern/admin/v1/admin.proto quern/admin/v1/timeline.proto)
if(QUERN_BUILD_ETCD)
  quern_proto_library(NAME etcd_proto SRCS quern/etcd/v1/etcd.proto)
endif()
