list(APPEND hdrs include/quern/channel/hub.h)
list(APPEND srcs src/hub/channel_table.cc src/hub/hub.cc src/hub/hub_state.cc src/hub/stats.cc)
list(APPEND private_deps absl::cleanup)
