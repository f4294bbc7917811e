quern_cc_library(
  NAME datacenter
  HDRS
    include/quern/datacenter/client.h
    include/quern/datacenter/homes.h
    include/quern/datacenter/node.h
    include/quern/datacenter/registry.h
  SRCS
    src/client/client.cc
    src/node/node.cc
    src/registry/registry.cc
    src/router/datacenter_router.cc
    src/router/gateway_locator.cc
  DEPS quern::cluster
  PRIVATE_DEPS quern::datacenter_proto quern::cluster_proto)
