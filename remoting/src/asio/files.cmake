list(APPEND srcs
    src/asio/asio_io.cc
    src/asio/asio_stream.cc
    src/asio/asio_transport.cc
    src/asio/dial.cc
    src/asio/name_lookups.cc
    src/asio/own_addresses.cc
    src/asio/socket.cc
    src/asio/socket_file.cc)
