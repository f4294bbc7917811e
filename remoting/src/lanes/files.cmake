list(APPEND hdrs include/quern/remoting/internal/worker_lanes.h)
list(APPEND srcs
    src/lanes/lane_loop.cc
    src/lanes/lane_relay.cc
    src/lanes/lane_socket.cc
    src/lanes/lane_thread.cc
    src/lanes/socket_poller.cc
    src/lanes/worker_sockets.cc)
