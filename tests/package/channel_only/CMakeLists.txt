# A separate project that uses quern::channel and nothing else of Quern.
cmake_minimum_required(VERSION 3.25)
project(channel_only LANGUAGES CXX)

find_package(quern 0.1 REQUIRED COMPONENTS channel)
add_executable(basics ${CMAKE_CURRENT_LIST_DIR}/../../../samples/channels/basics.cc)
target_link_libraries(basics PRIVATE quern::channel)
