quern_cc_library(
  NAME datacenter
  HDRS
    include/quern/datacenter/client.h
    include/quern/datacenter/home_limits.h
    include/quern/datacenter/homes.h
    include/quern/datacenter/node.h
    include/quern/datacenter/registry.h
    include/quern/datacenter/registry_limits.h
    include/quern/datacenter/simulated_node.h
  SRCS
    src/client/client.cc
    src/home/claims.cc
    src/home/hand_overs.cc
    src/home/home_keeper.cc
    src/home/home_member.cc
    src/home/home_table.cc
    src/home/lease_records.cc
    src/home/own_lease.cc
    src/home/succession.cc
    src/node/node.cc
    src/node/node_options.cc
    src/registry/authorship.cc
    src/registry/labels.cc
    src/registry/record_author.cc
    src/registry/record_editor.cc
    src/registry/record_format.cc
    src/registry/record_store.cc
    src/registry/record_table.cc
    src/registry/registry.cc
    src/router/datacenter_router.cc
    src/router/gateway_locator.cc
    src/router/home_finder.cc
    src/router/home_locator.cc
    src/router/kind_scopes.cc
  DEPS quern::cluster
  PRIVATE_DEPS quern::datacenter_proto quern::cluster_proto)
