list(APPEND srcs
    src/broadcast/broadcaster.cc
    src/broadcast/origin_log.cc)
