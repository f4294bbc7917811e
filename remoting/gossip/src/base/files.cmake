list(APPEND hdrs
    include/quern/gossip/limits.h
    include/quern/gossip/member.h
    include/quern/gossip/metadata.h
    include/quern/gossip/timing.h)
list(APPEND srcs
    src/base/hybrid_clock.cc
    src/base/member.cc
    src/base/metadata.cc
    src/base/timing.cc)
list(APPEND private_deps absl::time)
