# Precompiled headers. Parsing the standard library, abseil, protobuf and GoogleTest takes seconds per unit, so a developer's build with GCC
# does it once per set. `./dev lint --alone` notices an #include that a set or a unit hides.
include_guard(GLOBAL)

# quern_share_headers(target set): does nothing if this build lacks the set.
function(quern_share_headers target set)
  if(TARGET quern_${set}_shared_headers)
    target_precompile_headers(${target} REUSE_FROM quern_${set}_shared_headers)
  endif()
endfunction()

if(NOT (QUERN_DEVELOPER AND QUERN_UNITY AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU"))
  return()
endif()

# quern_header_set(set HEADERS .. [OPTIONS ..] [DEPS ..]). GCC accepts a set only if both it and the source are optimised, or neither.
function(quern_header_set set)
  cmake_parse_arguments(A "" "" "HEADERS;OPTIONS;DEPS" ${ARGN})
  set(target quern_${set}_shared_headers)
  file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/shared_headers.cc CONTENT "// Compiled for its headers alone.\n")
  add_library(${target} OBJECT EXCLUDE_FROM_ALL ${PROJECT_BINARY_DIR}/shared_headers.cc)
  target_link_libraries(${target} PRIVATE quern_options absl::statusor ${A_DEPS})
  target_include_directories(${target} PRIVATE ${PROJECT_SOURCE_DIR}/runtime/include)
  target_compile_options(${target} PRIVATE ${A_OPTIONS})
  target_precompile_headers(${target} PRIVATE ${A_HEADERS})
  set_property(TARGET ${target} PROPERTY CXX_COMPILER_LAUNCHER sh ${PROJECT_SOURCE_DIR}/cmake/without_old_output.sh ${CMAKE_CXX_COMPILER_LAUNCHER})
endfunction()

set(common_headers
    <algorithm> <array> <atomic> <chrono> <deque> <filesystem> <functional> <map> <memory> <optional> <set> <span> <string> <thread>
    <unordered_map> <variant> <vector> <absl/container/flat_hash_map.h> <absl/functional/any_invocable.h> <absl/status/statusor.h>
    <absl/strings/str_cat.h> <absl/strings/str_join.h> <absl/strings/str_split.h> <absl/synchronization/mutex.h>)
quern_header_set(program HEADERS <iostream> <thread> <quern/quern.h> OPTIONS -O0)
if(QUERN_BUILD_CLUSTER)
  list(APPEND common_headers <google/protobuf/extension_set.h> <google/protobuf/generated_message_reflection.h>
       <google/protobuf/map_field.h> <google/protobuf/message.h>)
  quern_header_set(base HEADERS ${common_headers} OPTIONS ${QUERN_LIBRARY_OPTIONS})
  quern_header_set(runtime HEADERS ${common_headers} <quern/quern.h> OPTIONS ${QUERN_LIBRARY_OPTIONS})
endif()
if(QUERN_BUILD_TESTS)
  quern_header_set(test HEADERS ${common_headers} <gmock/gmock.h> <gtest/gtest.h> <quern/quern.h> OPTIONS -O0 DEPS GTest::gmock GTest::gtest)
endif()
