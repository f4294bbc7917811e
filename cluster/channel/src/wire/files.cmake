list(APPEND hdrs include/quern/channel/wire_limits.h)
list(APPEND srcs
    src/wire/collector.cc
    src/wire/credit_pool.cc
    src/wire/distributor.cc
    src/wire/frames.cc
    src/wire/outcomes.cc
    src/wire/receiving_flow.cc
    src/wire/registry.cc
    src/wire/sending_flow.cc
    src/wire/switchboard.cc
    src/wire/wire.cc)
list(APPEND private_deps quern::channel_wire_proto absl::btree)
