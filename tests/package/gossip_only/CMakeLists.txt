# A separate project that uses quern::gossip and nothing else of Quern.
cmake_minimum_required(VERSION 4.4)
project(gossip_only LANGUAGES CXX)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)

find_package(quern 0.1 REQUIRED COMPONENTS gossip)
add_executable(members ${CMAKE_CURRENT_LIST_DIR}/../../../samples/gossip/from_cluster.cc)
target_link_libraries(members PRIVATE quern::gossip)
