list(APPEND hdrs include/quern/gossip/group.h)
list(APPEND srcs src/group/group_table.cc)
