list(APPEND hdrs include/quern/gossip/discovery.h include/quern/gossip/name_resolver.h)
list(APPEND srcs
    src/discovery/custom_resolver.cc
    src/discovery/file_discovery.cc
    src/discovery/lan_discovery.cc
    src/discovery/search_list.cc
    src/discovery/seed_round.cc
    src/discovery/seeker.cc)
if(TARGET PkgConfig::QUERN_CARES)
  list(APPEND srcs src/discovery/dns_query.cc src/discovery/dns_resolver.cc)
  list(APPEND private_deps PkgConfig::QUERN_CARES Threads::Threads)
else()
  list(APPEND srcs src/discovery/without_cares.cc)
endif()
