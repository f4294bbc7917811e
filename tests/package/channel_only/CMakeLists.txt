# A separate project that uses quern::channel and nothing else of Quern.
cmake_minimum_required(VERSION 4.4)
project(channel_only LANGUAGES CXX)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)

find_package(quern 0.1 REQUIRED COMPONENTS channel)
add_executable(basics ${CMAKE_CURRENT_LIST_DIR}/../../../samples/channels/basics.cc)
target_link_libraries(basics PRIVATE quern::channel)
