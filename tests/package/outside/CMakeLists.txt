# A separate project that uses Quern. tests/package/main.py builds it in each of the ways that docs/install.md names.
cmake_minimum_required(VERSION 4.4)
project(outside LANGUAGES CXX)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)
include(CTest)

set(QUERN_FROM package CACHE STRING "package (an installed Quern), folder (QUERN_SOURCE) or git (QUERN_SOURCE is a URL)")
set(QUERN_PARTS "" CACHE STRING "Components for find_package; empty: everything")
if(QUERN_FROM STREQUAL "package")
  set(CMAKE_DISABLE_FIND_PACKAGE_Boost ON)  # an installed Quern needs none
  find_package(quern 0.1 REQUIRED COMPONENTS ${QUERN_PARTS})
elseif(QUERN_FROM STREQUAL "folder")
  add_subdirectory(${QUERN_SOURCE} quern)
else()
  include(FetchContent)
  FetchContent_Declare(quern GIT_REPOSITORY ${QUERN_SOURCE} GIT_TAG ${QUERN_COMMIT})
  FetchContent_MakeAvailable(quern)
endif()

# The first program of the README. This target and those below have the same names as targets of Quern's samples.
add_executable(hello ${CMAKE_CURRENT_LIST_DIR}/../../../samples/hello/hello.cc)
target_link_libraries(hello PRIVATE quern::quern)
add_test(NAME hello COMMAND hello)

# A program with another version of Boost, which other_boost.cc imitates. If Quern is compiled as a part of the program,
# both use the same version.
add_executable(router failures.cc)
if(QUERN_FROM STREQUAL "package")
  target_sources(router PRIVATE other_boost.cc)
endif()
target_link_libraries(router PRIVATE quern::runtime)
add_test(NAME router COMMAND router)

# The same with AddressSanitizer, which Quern itself is not compiled for.
include(CheckLinkerFlag)
check_linker_flag(CXX -fsanitize=address HAS_ADDRESS_SANITIZER)
if(HAS_ADDRESS_SANITIZER)
  add_executable(sanitized failures.cc)
  target_compile_options(sanitized PRIVATE -fsanitize=address -g1)
  target_link_options(sanitized PRIVATE -fsanitize=address)
  target_link_libraries(sanitized PRIVATE quern::runtime)
  add_test(NAME sanitized COMMAND sanitized)
endif()

# Quern as a part of a shared library.
option(SHARED_LIBRARY "Quern was compiled with position-independent code" ON)
if(SHARED_LIBRARY)
  add_library(ask SHARED plugin.cc)
  target_link_libraries(ask PRIVATE quern::runtime)
  target_link_options(ask PRIVATE LINKER:--no-undefined)
  if(QUERN_FROM STREQUAL "package")
    target_sources(ask PRIVATE other_boost.cc)
  endif()
  add_executable(timers plugin_main.cc)
  target_link_libraries(timers PRIVATE ask)
  add_test(NAME timers COMMAND timers)
  add_executable(plugin_host plugin_host.cc)
  target_link_libraries(plugin_host PRIVATE ask quern::runtime)
  add_test(NAME plugin_host COMMAND plugin_host)
endif()

if(TARGET quern::node)
  add_executable(cluster cluster.cc)
  target_link_libraries(cluster PRIVATE quern::quern)
  add_test(NAME cluster COMMAND cluster)
endif()

find_package(GTest)
if(GTest_FOUND)
  add_executable(outside_test outside_test.cc)
  target_link_libraries(outside_test PRIVATE quern::runtime_testing GTest::gmock GTest::gtest_main)
  add_test(NAME outside_test COMMAND outside_test)
endif()
