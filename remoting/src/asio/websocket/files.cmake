list(APPEND hdrs include/quern/remoting/websocket_mount.h)
list(APPEND srcs
    src/asio/websocket/bearer_tokens.cc
    src/asio/websocket/mount_point.cc
    src/asio/websocket/upgrades.cc
    src/asio/websocket/websocket_connection.cc
    src/asio/websocket/websocket_layer.cc
    src/asio/websocket/websocket_listeners.cc
    src/asio/websocket/websocket_transport.cc)
if(QUERN_BUILD_TLS)
  list(APPEND srcs src/asio/websocket/wss_layer.cc)
else()
  list(APPEND srcs src/asio/websocket/without_wss.cc)
endif()
