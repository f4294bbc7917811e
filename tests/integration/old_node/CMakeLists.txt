# Builds a node of the fault cases with the first version of Quern, whose sources are in OLD_QUERN. `./dev faults` does that.
cmake_minimum_required(VERSION 3.25)
project(quern_old_node CXX)

set(QUERN_BUILD_TESTS OFF CACHE BOOL "")
set(QUERN_BUILD_BENCH OFF CACHE BOOL "")
set(CMAKE_CXX_STANDARD 20)
add_subdirectory(${OLD_QUERN} quern EXCLUDE_FROM_ALL)

add_executable(quern_old_node main.cc ../member.cc ../node.cc)
target_link_libraries(quern_old_node PRIVATE quern::cluster quern::control_plane_nats)
