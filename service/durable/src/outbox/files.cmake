# The outbox: a grain saves and sends in one step. It needs reliable delivery and schedules.
list(APPEND hdrs include/quern/outbox.h include/quern/outbox/outbox_state.h
     include/quern/outbox/outbox_stats.h)
list(APPEND srcs src/outbox/closings.cc src/outbox/lanes.cc src/outbox/outbox_state.cc
     src/outbox/lane_rows.cc src/outbox/outbox_part.cc src/outbox/relay.cc)
