# Each folder of src lists its files, relative to this folder, in `hdrs` and `srcs`, and its libraries in `private_deps`.
# A folder uses only those before it.
set(hdrs)
set(srcs)
set(private_deps)
foreach(part base seal carrier discovery swim broadcast messaging group map node)
  include(src/${part}/files.cmake)
endforeach()

# gossip: membership, metadata and messages without a server. It links neither the runtime nor a control plane.
quern_cc_library(
  NAME gossip
  HDRS ${hdrs}
  SRCS ${srcs}
  DEPS quern::remoting quern::runtime_base
  PRIVATE_DEPS quern::gossip_proto absl::flat_hash_map absl::flat_hash_set absl::strings absl::synchronization PkgConfig::XXHASH
               quern::support ${private_deps})
quern_unit(quern_gossip membership COLD src/swim src/discovery src/group src/map)
quern_unit(quern_gossip packets src/base src/seal src/carrier)

add_subdirectory(testing)
add_subdirectory(providers/nats)
if(QUERN_BUILD_FUZZ)
  # The fuzzer needs coverage information from the code that it tests.
  target_compile_options(quern_gossip PRIVATE -fsanitize=fuzzer-no-link)
  add_subdirectory(fuzz)
endif()
