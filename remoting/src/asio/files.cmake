list(APPEND hdrs include/quern/remoting/datagram_transport.h include/quern/remoting/internal/host_lookup.h
     include/quern/remoting/internal/address_loss.h include/quern/remoting/internal/peer_users.h)
list(APPEND srcs
    src/asio/address_loss.cc
    src/asio/asio_datagrams.cc
    src/asio/asio_io.cc
    src/asio/asio_socket.cc
    src/asio/asio_transport.cc
    src/asio/byte_queue.cc
    src/asio/dial.cc
    src/asio/event_loop.cc
    src/asio/host_lookup.cc
    src/asio/name_lookups.cc
    src/asio/own_addresses.cc
    src/asio/peer_users.cc
    src/asio/socket.cc
    src/asio/socket_calls.cc
    src/asio/socket_file.cc
    src/asio/stream_pump.cc
    src/asio/stream_queues.cc
    src/asio/threaded_stream.cc)
