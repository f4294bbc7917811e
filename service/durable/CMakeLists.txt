# Each folder of src lists its files, relative to this folder, in `hdrs` and `srcs`, and its libraries in `private_deps`. A folder uses
# only those before it, except that producers call schedule::SetWakeUpThen().
set(hdrs)
set(srcs)
set(private_deps)
foreach(part delivery schedule outbox erasure projection workflow)
  include(src/${part}/files.cmake)
endforeach()

# durable: reliable delivery, schedules, the outbox, erasure, projections, queries and workflows.
quern_cc_library(
  NAME durable
  HDRS ${hdrs}
  SRCS ${srcs}
  DEPS quern::channel_system quern::runtime
  PRIVATE_DEPS quern::support absl::flat_hash_map absl::flat_hash_set absl::strings absl::synchronization ${private_deps})
quern_unit(quern_durable schedule src/schedule src/outbox)
quern_unit(quern_durable erasure src/erasure COLD)
quern_unit(quern_durable projection src/projection COLD)
quern_unit(quern_durable workflow src/workflow COLD)
# Producers wait, and recognise transient errors, as channels do: wait/parker.h and local/passing_errors.h.
quern_include_sources(quern_durable cluster/channel)

# channel_actors: all of the modules channel and durable for a program with a System.
quern_cc_library(NAME channel_actors DEPS quern::durable quern::channel_system)
