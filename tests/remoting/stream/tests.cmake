quern_cc_test(
  NAME quern_stream_test
  SRCS
    stream/asio_byte_stream_test.cc
    stream/byte_stream_test.cc
    stream/socket_link_test.cc
    stream/stream_network_test.cc
    stream/stream_protocol_test.cc
    stream/streams_test.cc
    ${PROJECT_SOURCE_DIR}/remoting/fuzz/stream_fuzz.cc
  DEPS quern::remoting quern::support quern::remoting_testing Boost::headers
  LABELS unit)
target_include_directories(quern_stream_test PRIVATE ${PROJECT_SOURCE_DIR}/remoting/src ${PROJECT_SOURCE_DIR}/remoting/fuzz)
