# Builds a node of the fault cases with the first version of Quern, whose sources are in OLD_QUERN. `./dev faults` does that.
cmake_minimum_required(VERSION 3.25)
project(quern_old_node CXX)

set(QUERN_BUILD_TESTS OFF CACHE BOOL "")
set(QUERN_BUILD_BENCH OFF CACHE BOOL "")
set(CMAKE_CXX_STANDARD 20)
# As the preset "release", because bench/cluster compares the two versions.
set(CMAKE_BUILD_TYPE Release)
set(CMAKE_CXX_FLAGS_RELEASE "-O2 -DNDEBUG")
add_subdirectory(${OLD_QUERN} quern EXCLUDE_FROM_ALL)

add_executable(quern_old_node main.cc ../client.cc ../member.cc ../node.cc)
target_compile_definitions(quern_old_node PRIVATE QUERN_FAULTS_FIRST_VERSION)
target_link_libraries(quern_old_node PRIVATE quern::cluster quern::control_plane_nats)
