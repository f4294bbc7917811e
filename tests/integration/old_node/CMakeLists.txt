# Builds a node of the fault cases with the commit OLD_COMMIT of Quern, whose sources are in OLD_QUERN. `./dev faults` does that.
cmake_minimum_required(VERSION 3.25)
project(quern_old_node CXX)

set(OLD_COMMIT c981ca5 CACHE STRING "c981ca5, which is the first version, or ffa97f91")
set(QUERN_BUILD_TESTS OFF CACHE BOOL "")
set(QUERN_BUILD_BENCH OFF CACHE BOOL "")
set(CMAKE_CXX_STANDARD 20)
set(CMAKE_BUILD_TYPE Release)
if(OLD_COMMIT STREQUAL c981ca5)
  # As the preset "release", because bench/cluster compares the two versions.
  set(CMAKE_CXX_FLAGS_RELEASE "-O2 -DNDEBUG")
  set(node_definitions QUERN_FAULTS_FIRST_VERSION)
else()
  # No benchmark measures this node. QUERN_DEVELOPER brings precompiled headers, and -w disarms its -Werror.
  set(CMAKE_CXX_FLAGS_RELEASE "-O0 -DNDEBUG -w")
  set(CMAKE_POSITION_INDEPENDENT_CODE OFF)
  set(QUERN_DEVELOPER ON CACHE BOOL "")
  foreach(part BROTLI ETCD GZIP SQLITE TOML)
    set(QUERN_BUILD_${part} OFF CACHE BOOL "")
  endforeach()
endif()
add_subdirectory(${OLD_QUERN} quern EXCLUDE_FROM_ALL)

add_executable(quern_old_node main.cc ../client.cc ../member.cc ../node.cc)
target_compile_definitions(quern_old_node PRIVATE QUERN_FAULTS_OLD_NODE ${node_definitions})
target_link_libraries(quern_old_node PRIVATE quern::cluster quern::control_plane_nats)
