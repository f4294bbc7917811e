quern_cc_test(
  NAME quern_gossip_api_test
  SRCS node/back_pressure_test.cc node/gossip_test.cc node/messaging_test.cc node/replicated_map_test.cc node/wrong_clock_test.cc
  DEPS quern::gossip quern::gossip_proto quern::gossip_testing)

# The same class on sockets and threads, and in actors.
quern_cc_test(
  NAME quern_gossip_loopback_test
  SRCS node/loopback_test.cc ../examples/gossip_api_test.cc
  DEPS quern::gossip quern::support quern::runtime quern::runtime_testing
  LABELS integration)

# What a program plugs in: a resolver, a codec, a compression.
quern_cc_test(
  NAME quern_gossip_plugins_test
  SRCS carrier/custom_resolver_test.cc node/joining_test.cc node/msgpack_test.cc ../examples/gossip_plugins_test.cc
  DEPS quern::gossip quern::runtime_testing absl::strings Threads::Threads
  LABELS integration)

quern_cc_test(NAME quern_number_check_test SRCS node/number_check_test.cc DEPS quern::gossip)
