# grain_wire: epochs and grain ids as protobuf messages. The control plane links it without the rest of remoting.
quern_cc_library(
  NAME grain_wire
  HDRS include/quern/remoting/internal/grain_wire.h
  SRCS src/connection/grain_wire.cc
  DEPS quern::runtime_base
  PRIVATE_DEPS quern::wire_proto)

set(tls_deps)
if(QUERN_BUILD_TLS)
  set(tls_deps OpenSSL::Crypto OpenSSL::SSL)
endif()

# Each of these parts lists its files, relative to this folder, in `hdrs` and `srcs`, and its libraries in `private_deps`.
set(hdrs)
set(srcs)
set(private_deps)
foreach(part asio compression lanes security stream transport)
  include(src/${part}/files.cmake)
endforeach()

# remoting: protobuf over TCP. Frames and connections without I/O, the Network on top of them, and Asio in a folder of its own.
quern_cc_library(
  NAME remoting
  HDRS
    include/quern/remoting/asio_io.h
    include/quern/remoting/internal/address.h
    include/quern/remoting/limits.h
    include/quern/remoting/network.h
    include/quern/remoting/security.h
    include/quern/remoting/transport.h
    include/quern/remoting/compressor.h
    include/quern/remoting/internal/bearer_tokens.h
    include/quern/remoting/internal/end_requests.h
    include/quern/remoting/internal/lane_losses.h
    include/quern/remoting/internal/link.h
    include/quern/remoting/internal/trial_handshake.h
    include/quern/remoting/internal/reloaded.h
    include/quern/remoting/internal/socket.h
    include/quern/remoting/internal/socket_file.h
    include/quern/remoting/socket_options.h
    include/quern/remoting/status_payloads.h
    include/quern/remoting/unsure_messages.h
    include/quern/remoting/websocket_options.h
    include/quern/remoting/wire_options.h
    ${hdrs}
  SRCS
    ${srcs}
    src/base/buffer_pool.cc
    src/chunk/chunk.cc
    src/chunk/chunk_assembler.cc
    src/chunk/chunk_cutter.cc
    src/connection/batch_decoder.cc
    src/connection/batch_encoder.cc
    src/connection/connection.cc
    src/connection/envelope.cc
    src/connection/frame_writer.cc
    src/connection/handshake.cc
    src/connection/status_payloads.cc
    src/connection/tell_run.cc
    src/connection/wire_convert.cc
    src/flow/credits.cc
    src/flow/receive_window.cc
    src/flow/send_window.cc
    src/frame/frame.cc
    src/frame/frame_compression.cc
    src/network/address.cc
    src/network/channel.cc
    src/network/channels.cc
    src/network/credit_reports.cc
    src/network/lane_queue.cc
    src/network/lane_receiver.cc
    src/network/lane_sender.cc
    src/network/lane_set.cc
    src/network/large_lanes.cc
    src/network/lent_sets.cc
    src/network/link_table.cc
    src/network/message_queue.cc
    src/network/network.cc
    src/network/network_impl.cc
    src/network/options.cc
    src/network/outbox.cc
    src/network/peers.cc
    src/network/pending_requests.cc
    src/network/probes.cc
    src/network/renewals.cc
    src/network/send_pacer.cc
  DEPS quern::runtime_base quern::grain_wire
  PRIVATE_DEPS quern::support quern::wire_proto absl::flat_hash_map absl::strings absl::synchronization Boost::headers ${tls_deps}
               Threads::Threads PkgConfig::XXHASH ${private_deps})
quern_unit(quern_remoting websocket src/asio/websocket)
quern_unit(quern_remoting asio src/asio)
quern_unit(quern_remoting lanes src/lanes)
quern_unit(quern_remoting network src/network src/connection src/frame src/flow src/chunk src/base)

# asio_bridge: asks as Asio operations, for programs that use Asio. A header-only target, because it exposes Asio's types.
quern_cc_library(
  NAME asio_bridge
  HDRS include/quern/remoting/asio_bridge.h
  DEPS quern::runtime Boost::headers)

if(QUERN_SANITIZE MATCHES "thread")
  # ThreadSanitizer does not understand Asio's fences. Asio's locks give the same order, and it understands those.
  target_compile_definitions(quern_remoting PUBLIC BOOST_ASIO_DISABLE_FENCED_BLOCK)
  target_compile_definitions(quern_asio_bridge INTERFACE BOOST_ASIO_DISABLE_FENCED_BLOCK)
endif()

add_subdirectory(testing)
if(QUERN_BUILD_FUZZ)
  # The fuzzer needs coverage information from the code that it tests.
  target_compile_options(quern_remoting PRIVATE -fsanitize=fuzzer-no-link)
  add_subdirectory(fuzz)
endif()
