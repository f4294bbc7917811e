list(APPEND hdrs include/quern/gossip/replicated_map.h)
list(APPEND srcs src/map/agreed_clock.cc src/map/map_service.cc src/map/replica.cc)
