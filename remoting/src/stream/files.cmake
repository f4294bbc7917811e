list(APPEND hdrs
    include/quern/remoting/asio_byte_stream.h
    include/quern/remoting/byte_stream.h
    include/quern/remoting/internal/client_rule_check.h
    include/quern/remoting/stream_listener.h
    include/quern/remoting/stream_options.h
    include/quern/remoting/streams.h)
list(APPEND srcs
    src/stream/byte_stream.cc
    src/stream/link_pair.cc
    src/stream/listener_table.cc
    src/stream/message_reader.cc
    src/stream/socket_link.cc
    src/stream/stream_acceptor.cc
    src/stream/stream_dialler.cc
    src/stream/stream_link.cc
    src/stream/stream_listener.cc
    src/stream/stream_pipe.cc
    src/stream/stream_protocol.cc
    src/stream/streams.cc
    src/stream/wrapped_sockets.cc)
