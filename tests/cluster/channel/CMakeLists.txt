# The tests may include the private headers of this module, and those of gossip for its simulations.
include_directories(${PROJECT_SOURCE_DIR}/cluster/channel/src ${PROJECT_SOURCE_DIR}/service/durable/src ${PROJECT_SOURCE_DIR}/remoting/gossip/src)

# The simulated cluster and its storms, for the tests and for `./dev channels storm`.
add_library(quern_channel_storms STATIC wire/sim_nodes.cc wire/storm.cc)
target_link_libraries(quern_channel_storms PUBLIC quern_options quern::channel quern::gossip_testing absl::inlined_vector absl::strings)
quern_compile_in_units(quern_channel_storms)
target_compile_options(quern_channel_storms PRIVATE -O1)
quern_cc_binary(NAME quern_channel_storm SRCS wire/storm_main.cc DEPS quern_channel_storms)

# Channels and topics in one process and in virtual time.
quern_cc_test(
  NAME quern_channel_test
  SRCS local/channel_test.cc local/hub_test.cc local/losses_test.cc local/system_test.cc local/threads_test.cc local/workers_test.cc
       wire/frames_test.cc wire/wire_faults_test.cc wire/wire_test.cc ../../../cluster/channel/fuzz/wire_fuzz.cc ../../examples/channels_test.cc
  DEPS quern_channel_storms quern::channel_actors quern::channel_wire_proto quern::topic_proto quern::runtime_testing absl::btree
       absl::flat_hash_set absl::synchronization)
quern_test_unit(quern_channel_test topic topic/actor_cursor_test.cc topic/bridge_test.cc topic/durable_test.cc topic/durable_topic_test.cc
                topic/failed_jobs_test.cc topic/system_topics_test.cc topic/topics_test.cc ../../examples/topics_test.cc)
target_include_directories(quern_channel_test PRIVATE ${PROJECT_SOURCE_DIR}/cluster/channel/fuzz)

# Channels on sockets, with processes that are killed; and the conformance suite of durable stores, also on a real nats-server.
quern_cc_test(
  NAME quern_channel_servers_test
  SRCS durable/jetstream_domains_test.cc
       durable/jetstream_settings_test.cc durable/jetstream_test.cc durable/store_conformance_test.cc wire/sockets_test.cc
       ../../examples/stream_channel_test.cc
  DEPS quern::channel_nats quern::runtime_testing
  LABELS integration)
quern_include_sources(quern_channel_servers_test cluster/channel/providers/nats)
