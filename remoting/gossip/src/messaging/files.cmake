list(APPEND hdrs
    include/quern/gossip/events.h
    include/quern/gossip/filter.h
    include/quern/gossip/internal/json_depth.h
    include/quern/gossip/internal/msgpack_check.h
    include/quern/gossip/internal/number_check.h
    include/quern/gossip/internal/typed_handler.h
    include/quern/gossip/json.h
    include/quern/gossip/message.h
    include/quern/gossip/message_limits.h
    include/quern/gossip/msgpack.h
    include/quern/gossip/registration.h)
list(APPEND srcs
    src/messaging/back_pressure.cc
    src/messaging/bridge.cc
    src/messaging/callback_gate.cc
    src/messaging/dispatcher.cc
    src/messaging/event_queue.cc
    src/messaging/filter.cc
    src/messaging/handler_queue.cc
    src/messaging/holds.cc
    src/messaging/message.cc
    src/messaging/reception.cc
    src/messaging/roster.cc
    src/messaging/send_queues.cc
    src/messaging/sender.cc
    src/messaging/transmitter.cc)
