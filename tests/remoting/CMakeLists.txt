include_directories(${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/tests ${PROJECT_SOURCE_DIR}/remoting/src ${PROJECT_SOURCE_DIR}/remoting/fuzz)

# Connections, keys, compression and streams in virtual time. CI also runs this program under both sanitizers.
quern_cc_test(
  NAME quern_remoting_test
  SRCS address_test.cc ask_cancel_test.cc buffer_pool_test.cc chaos_test.cc chunk_test.cc connection_test.cc corpus_test.cc
       frame_compression_test.cc frame_test.cc grain_wire_test.cc handshake_test.cc headers_on_the_wire_test.cc
       lane_watch_test.cc message_queue_test.cc network_fence_test.cc network_session_test.cc network_test.cc older_peer_test.cc
       outbox_test.cc peers_test.cc pending_requests_test.cc protocol_page_test.cc read_ahead_test.cc request_table_test.cc send_pacer_test.cc
       short_text_test.cc spin_policy_test.cc tell_run_test.cc wire_test.cc ../../remoting/fuzz/chunk_fuzz.cc
       ../../remoting/fuzz/compression_fuzz.cc ../../remoting/fuzz/connection_fuzz.cc
  DEPS quern::remoting quern::remoting_testing quern::wire_proto quern::support_tls OpenSSL::SSL absl::flat_hash_map Boost::headers
       Threads::Threads)
quern_test_unit(quern_remoting_test layers compression/compressor_test.cc security/client_hello_test.cc security/credentials_test.cc
                security/key_ring_test.cc security/lent_rotation_test.cc security/secure_network_test.cc security/security_options_test.cc
                security/tls_session_test.cc stream/asio_byte_stream_test.cc stream/byte_stream_test.cc stream/socket_link_test.cc
                stream/stream_network_test.cc stream/stream_protocol_test.cc stream/streams_test.cc ../../remoting/fuzz/stream_fuzz.cc
                ../../remoting/fuzz/tls_fuzz.cc)
target_compile_definitions(
  quern_remoting_test PRIVATE QUERN_CORPUS="${PROJECT_SOURCE_DIR}/remoting/fuzz/corpus" QUERN_PROTOCOL_PAGE="${PROJECT_SOURCE_DIR}/proto/README.md"
                              $<$<BOOL:${QUERN_BUILD_SNAPPY}>:QUERN_WITH_SNAPPY>)

# The transports on real sockets. CI also runs this program under ThreadSanitizer.
quern_cc_test(
  NAME quern_remoting_io_test
  SRCS address_loss_test.cc asio_address_test.cc asio_bridge_test.cc asio_io_test.cc asio_test.cc bad_input_test.cc io/acceptor_test.cc
       io/asio_stream_test.cc io/socket_options_test.cc io/threaded_stream_test.cc
  DEPS quern::remoting quern::remoting_testing quern::runtime quern::runtime_testing quern::asio_bridge quern::support_tls OpenSSL::SSL
       Boost::headers Threads::Threads
  LABELS integration)
quern_test_unit(quern_remoting_io_test transport transport/encrypted_transports_test.cc transport/memory_network_test.cc
                transport/transport_conformance_test.cc transport/websocket_mount_test.cc transport/websocket_test.cc
                ../examples/transports_test.cc)
if(QUERN_SANITIZE)
  target_compile_definitions(quern_remoting_io_test PRIVATE QUERN_SANITIZED)
else()  # The count replaces malloc, and sanitizers bring their own.
  target_sources(quern_remoting_io_test PRIVATE io/io_allocation_test.cc ../runtime/allocation_count.cc)
  set_target_properties(quern_remoting_io_test PROPERTIES QUERN_NO_JEMALLOC ON)
endif()
