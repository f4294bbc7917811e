if(NOT QUERN_BUILD_NATS)
  return()
endif()

# channel_nats: durable queues and logs on JetStream. The control plane's provider has the connection, and the compiled
# part of Boost.JSON.
quern_cc_library(
  NAME channel_nats
  HDRS include/quern/channel/internal/jetstream_names.h include/quern/channel/jetstream_store.h
  SRCS
    src/jetstream_calls.cc
    src/jetstream_format.cc
    src/jetstream_listing.cc
    src/jetstream_log_note.cc
    src/jetstream_log_room.cc
    src/jetstream_loss_check.cc
    src/jetstream_pulls.cc
    src/jetstream_reads.cc
    src/jetstream_store.cc
    src/jetstream_subjects.cc
    src/jetstream_sweeper.cc
  DEPS quern::channel quern::control_plane_nats
  PRIVATE_DEPS quern::support absl::strings absl::time Boost::headers PkgConfig::XXHASH)
