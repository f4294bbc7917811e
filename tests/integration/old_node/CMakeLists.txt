# Builds the bank with the last release of Quern, whose sources are in OLD_QUERN. `./dev faults` does that.
cmake_minimum_required(VERSION 4.4)
project(quern_old_node CXX)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_BUILD_TYPE Release)
# No benchmark measures this node. QUERN_DEVELOPER brings precompiled headers, and -w disarms its -Werror.
set(CMAKE_CXX_FLAGS_RELEASE "-O0 -DNDEBUG -w")
set(CMAKE_POSITION_INDEPENDENT_CODE OFF)
set(QUERN_DEVELOPER ON CACHE BOOL "")
foreach(part TESTS BENCH BROTLI ETCD GZIP TOML)
  set(QUERN_BUILD_${part} OFF CACHE BOOL "")
endforeach()
add_subdirectory(${OLD_QUERN} quern EXCLUDE_FROM_ALL)

add_executable(quern_old_bank ../../compat/0d90d340/bank/main.cc)
target_link_libraries(quern_old_bank PRIVATE quern::node quern::sqlite_state_store)
