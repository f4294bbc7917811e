list(APPEND hdrs include/quern/remoting/memory_network.h)
list(APPEND srcs src/transport/memory_network.cc src/transport/memory_pipe.cc)
include(src/asio/websocket/files.cmake)
