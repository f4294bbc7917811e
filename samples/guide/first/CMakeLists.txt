# The project of the guide's first chapter. It is no part of Quern's build: first_project.sh builds it as a user does.
# begin: project
cmake_minimum_required(VERSION 4.4)
project(shop CXX)

find_package(quern 0.1 REQUIRED)

add_executable(shop main.cc)
target_link_libraries(shop PRIVATE quern::quern)
# end: project
