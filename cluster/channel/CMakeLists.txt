# Each folder of src lists its files, relative to this folder, in `hdrs` and `srcs`, and its libraries in `private_deps`. The
# files that need actors are in `actor_hdrs` and `actor_srcs`. A folder uses only those before it.
set(hdrs)
set(srcs)
set(private_deps)
set(actor_hdrs)
set(actor_srcs)
foreach(part wait local wire stream durable hub topic system)
  include(src/${part}/files.cmake)
endforeach()

# channel: channels and topics for plain threads, in one process and over a Gossip. It links neither the runtime nor a control plane.
quern_cc_library(
  NAME channel
  HDRS ${hdrs}
  SRCS ${srcs}
  DEPS quern::gossip quern::runtime_base
  PRIVATE_DEPS quern::support absl::flat_hash_map absl::flat_hash_set absl::strings absl::synchronization PkgConfig::XXHASH ${private_deps})
quern_unit(quern_channel wire src/wire src/stream src/hub)
quern_unit(quern_channel topic src/topic)

# channel_system: the channels and topics of a System. It is a part of channel_actors (service/durable/CMakeLists.txt).
quern_cc_library(
  NAME channel_system
  HDRS ${actor_hdrs}
  SRCS ${actor_srcs}
  DEPS quern::channel quern::runtime
  PRIVATE_DEPS quern::support absl::flat_hash_map absl::flat_hash_set absl::strings absl::synchronization absl::time)

add_subdirectory(providers/nats)
if(QUERN_BUILD_FUZZ)
  # The fuzzer needs coverage information from the code that it tests.
  target_compile_options(quern_channel PRIVATE -fsanitize=fuzzer-no-link)
  add_subdirectory(fuzz)
endif()
