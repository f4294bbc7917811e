quern_cc_test(
  NAME quern_asio_bridge_test
  SRCS asio_bridge_test.cc
  DEPS quern::asio_bridge quern::runtime quern::runtime_testing Threads::Threads)
if(QUERN_BUILD_TESTS AND QUERN_SANITIZE)
  # g++ 12 under a sanitizer misreads Asio's async_completion, which it has inlined.
  target_compile_options(quern_asio_bridge_test PRIVATE -Wno-maybe-uninitialized)
endif()

quern_cc_test(
  NAME quern_remoting_test
  SRCS
    address_test.cc
    ask_cancel_test.cc
    buffer_pool_test.cc
    chaos_test.cc
    chunk_test.cc
    connection_test.cc
    corpus_test.cc
    frame_compression_test.cc
    frame_test.cc
    grain_wire_test.cc
    handshake_test.cc
    headers_on_the_wire_test.cc
    id_table_test.cc
    lane_watch_test.cc
    message_queue_test.cc
    network_fence_test.cc
    network_session_test.cc
    network_test.cc
    older_peer_test.cc
    outbox_test.cc
    peers_test.cc
    pending_requests_test.cc
    protocol_page_test.cc
    request_table_test.cc
    send_pacer_test.cc
    short_text_test.cc
    spin_policy_test.cc
    tell_run_test.cc
    wire_test.cc
    ${PROJECT_SOURCE_DIR}/remoting/fuzz/chunk_fuzz.cc
    ${PROJECT_SOURCE_DIR}/remoting/fuzz/compression_fuzz.cc
    ${PROJECT_SOURCE_DIR}/remoting/fuzz/connection_fuzz.cc
  DEPS quern::remoting quern::support quern::remoting_testing quern::wire_proto absl::flat_hash_map
  LABELS unit)
target_include_directories(quern_remoting_test PRIVATE ${PROJECT_SOURCE_DIR}/remoting/src
                                                       ${PROJECT_SOURCE_DIR}/remoting/fuzz)
target_compile_definitions(quern_remoting_test
                           PRIVATE QUERN_CORPUS="${PROJECT_SOURCE_DIR}/remoting/fuzz/corpus"
                                   QUERN_PROTOCOL_PAGE="${PROJECT_SOURCE_DIR}/proto/README.md")

if(QUERN_BUILD_TLS)
  quern_cc_test(
    NAME quern_remoting_security_test
    SRCS
      security/client_hello_test.cc
      security/credentials_test.cc
      security/key_ring_test.cc
      security/lent_rotation_test.cc
      security/secure_network_test.cc
      security/security_options_test.cc
      security/tls_session_test.cc
      ${PROJECT_SOURCE_DIR}/remoting/fuzz/tls_fuzz.cc
    DEPS quern::remoting quern::support quern::remoting_testing quern::support_tls OpenSSL::SSL
    LABELS unit)
  if(TARGET quern_remoting_security_test)
    target_include_directories(quern_remoting_security_test
                               PRIVATE ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/tests ${PROJECT_SOURCE_DIR}/remoting/src
                                       ${PROJECT_SOURCE_DIR}/remoting/fuzz)
  endif()
endif()

quern_cc_test(
  NAME quern_remoting_asio_test
  SRCS address_loss_test.cc asio_address_test.cc asio_io_test.cc asio_test.cc bad_input_test.cc
  DEPS quern::remoting quern::support quern::runtime_testing Boost::headers
  LABELS integration)
target_include_directories(quern_remoting_asio_test PRIVATE ${PROJECT_SOURCE_DIR}/remoting/src)

foreach(part compression io stream transport)
  include(${part}/tests.cmake)
endforeach()
