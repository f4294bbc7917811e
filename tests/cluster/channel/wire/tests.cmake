# The simulated cluster and its storms, for the tests and for `./dev channels storm`.
add_library(quern_channel_storms STATIC wire/sim_nodes.cc wire/storm.cc)
target_link_libraries(quern_channel_storms PUBLIC quern_options quern::channel quern::gossip_testing absl::inlined_vector absl::strings)
quern_compile_in_units(quern_channel_storms)
target_compile_options(quern_channel_storms PRIVATE -O1)
quern_cc_binary(NAME quern_channel_storm SRCS wire/storm_main.cc DEPS quern_channel_storms)

quern_cc_test(
  NAME quern_channel_wire_test
  SRCS wire/wire_faults_test.cc wire/wire_test.cc wire/frames_test.cc ${PROJECT_SOURCE_DIR}/cluster/channel/fuzz/wire_fuzz.cc
  DEPS quern_channel_storms quern::channel_wire_proto absl::btree absl::flat_hash_set)
target_include_directories(quern_channel_wire_test PRIVATE ${PROJECT_SOURCE_DIR}/cluster/channel/fuzz)

# On sockets, with threads and with processes that are killed.
quern_cc_test(
  NAME quern_channel_sockets_test
  SRCS wire/sockets_test.cc ../examples/stream_channel_test.cc
  DEPS quern::channel quern::runtime_testing
  LABELS integration)
