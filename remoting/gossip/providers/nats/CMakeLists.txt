if(NOT QUERN_BUILD_NATS)
  return()
endif()

# gossip_nats: members find each other through a NATS server.
quern_cc_library(
  NAME gossip_nats
  HDRS include/quern/gossip/nats_discovery.h
  SRCS src/nats_discovery.cc
  DEPS quern::gossip
  PRIVATE_DEPS quern::support quern::support_nats absl::strings absl::synchronization Threads::Threads PkgConfig::NATS)
