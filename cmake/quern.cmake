# One helper per kind of target.
#
# To add a module: a folder whose CMakeLists.txt calls quern_cc_library() once, and its name in the list at the end of
# /CMakeLists.txt (for `node` and `runtime/providers/*` that is done). Everything else follows from that call: the alias
# quern::<name>, a place in quern::quern, the check that each public header compiles alone, installation, the component of
# find_package(quern COMPONENTS <name>) and a file for pkg-config. DEPS names the targets that public headers need,
# PRIVATE_DEPS those of the sources. A new third-party library also needs a line in cmake/install.cmake (quern_package).
# A library whose DEPS have been switched off is left out; guard later commands about it with if(TARGET quern_<name>).
# Test kits (<name>_testing) are installed, too, but are no part of quern::quern. What lies under samples/, bench/ and tests/
# is not installed.
include_guard(GLOBAL)

# What this project's own programs and tests are compiled and linked with. Libraries take the compile options alone, so that
# nothing of it reaches a program that links them.
add_library(quern_options INTERFACE)
target_compile_features(quern_options INTERFACE cxx_std_20)
if(QUERN_DEVELOPER)
  target_compile_options(quern_options INTERFACE -Wall -Wextra -Wshadow -Wconversion -Wno-sign-conversion)
endif()
if(QUERN_WERROR)
  target_compile_options(quern_options INTERFACE -Werror)
endif()
if(NOT absl_VERSION OR absl_VERSION VERSION_GREATER_EQUAL 20250814)
  # Current abseil deprecates MutexLock(&mutex), and older releases have no other form.
  target_compile_options(quern_options INTERFACE -Wno-deprecated-declarations)
endif()
# Frame pointers cost a message a twentieth of its time; a build that is profiled or sanitized has them.
target_compile_options(quern_options INTERFACE $<$<NOT:$<CONFIG:Release>>:-fno-omit-frame-pointer>)
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 18)
  # Clang 18 gave constrained function templates other names (its release notes); Debian's abseil has the ones of GCC.
  target_compile_options(quern_options INTERFACE -fclang-abi-compat=17)
endif()
if(QUERN_SANITIZE)
  target_compile_options(quern_options INTERFACE -fsanitize=${QUERN_SANITIZE} -fno-sanitize-recover=all
                         -fno-omit-frame-pointer)
  target_link_options(quern_options INTERFACE -fsanitize=${QUERN_SANITIZE})
endif()
if(QUERN_SANITIZE_SOURCES)
  target_link_options(quern_options INTERFACE -fsanitize=address,undefined)
endif()
if(QUERN_SANITIZE MATCHES "thread")
  include(tsan_absl)
endif()
if(QUERN_DEVELOPER AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  find_program(QUERN_MOLD mold)
  if(QUERN_MOLD)
    # By default mold returns before its process has ended (mold(1), --fork). The build runs some programs
    # right after their link, and has seen "Text file busy" then.
    target_link_options(quern_options INTERFACE -fuse-ld=mold LINKER:--no-fork)
  endif()
endif()

# quern_left_out(result target..): true when a target of ours among them was switched off
function(quern_left_out result)
  set(${result} OFF PARENT_SCOPE)
  foreach(target ${ARGN})
    if(target MATCHES "^quern::" AND NOT TARGET ${target})
      if(QUERN_BUILD_CLUSTER AND QUERN_BUILD_NATS AND QUERN_BUILD_SQLITE)
        message(FATAL_ERROR "${target} is needed here, and nothing has defined it yet")
      endif()
      set(${result} ON PARENT_SCOPE)
    endif()
  endforeach()
endfunction()

# Instruments those of the sources that QUERN_SANITIZE_SOURCES names by their paths in the checkout. All others are compiled as for the
# release, so the compiler cache has them. Stacks are not checked, because the fibers of such a build do not announce their switches.
# Headers must not learn of the sanitizer: absl::FixedArray would get red zones, and so another layout than in the other sources.
function(quern_sanitize_chosen)
  foreach(source ${ARGN})
    cmake_path(ABSOLUTE_PATH source OUTPUT_VARIABLE path)
    cmake_path(RELATIVE_PATH path BASE_DIRECTORY ${PROJECT_SOURCE_DIR})
    if(path IN_LIST QUERN_SANITIZE_SOURCES)
      set_property(SOURCE ${source} APPEND PROPERTY COMPILE_OPTIONS -O1 -g1 -fsanitize=address,undefined -fno-sanitize-recover=all
                                                    --param=asan-stack=0 -U__SANITIZE_ADDRESS__ -Wno-error)
      set_property(SOURCE ${source} PROPERTY SKIP_PRECOMPILE_HEADERS ON)
    endif()
  endforeach()
endfunction()

# Parsing the standard library, abseil and protobuf is about half of what a source costs, so a developer's build with GCC does it
# once. Targets that link the runtime get quern/quern.h that way as well. The builds with sanitizers and clang-tidy still notice a missing
# #include.
if(QUERN_DEVELOPER AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND NOT QUERN_SANITIZE)
  set(common_headers
      <algorithm> <array> <atomic> <chrono> <deque> <functional> <map> <memory> <optional> <set> <span> <string> <thread>
      <unordered_map> <variant> <vector> <absl/container/flat_hash_map.h> <absl/functional/any_invocable.h> <absl/status/statusor.h>
      <absl/strings/str_cat.h> <absl/strings/str_join.h> <absl/strings/str_split.h> <absl/synchronization/mutex.h>)
  if(QUERN_BUILD_CLUSTER)
    list(APPEND common_headers <google/protobuf/extension_set.h> <google/protobuf/generated_message_reflection.h>
         <google/protobuf/map_field_inl.h> <google/protobuf/message.h>)
  endif()
  file(CONFIGURE OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/shared_headers.cc CONTENT "// Compiled for its headers alone.\n")
  foreach(layer base runtime)
    add_library(quern_${layer}_shared_headers OBJECT EXCLUDE_FROM_ALL ${CMAKE_CURRENT_BINARY_DIR}/shared_headers.cc)
    target_link_libraries(quern_${layer}_shared_headers PRIVATE quern_options)
    target_compile_options(quern_${layer}_shared_headers PRIVATE ${QUERN_LIBRARY_OPTIONS})
    target_precompile_headers(quern_${layer}_shared_headers PRIVATE ${common_headers})
  endforeach()
  target_include_directories(quern_runtime_shared_headers PRIVATE ${PROJECT_SOURCE_DIR}/runtime/include)
  target_precompile_headers(quern_runtime_shared_headers PRIVATE <quern/quern.h>)
endif()

# quern_share_headers(target dependency..). Samples are left out, because they show users what to include.
function(quern_share_headers target)
  if(NOT TARGET quern_base_shared_headers OR CMAKE_CURRENT_SOURCE_DIR MATCHES "^${PROJECT_SOURCE_DIR}/samples")
    return()
  endif()
  list(FILTER ARGN INCLUDE REGEX "^quern::(runtime|cluster|channel_actors|datacenter|admin|node|quern)$")
  if(ARGN)
    target_precompile_headers(${target} REUSE_FROM quern_runtime_shared_headers)
  else()
    target_precompile_headers(${target} REUSE_FROM quern_base_shared_headers)
  endif()
endfunction()

# quern_cc_library(NAME n [INCLUDE dir] [HDRS ..] [SRCS ..] [DEPS ..] [PRIVATE_DEPS ..] [PRECOMPILE ..] [INTERNAL])
# INCLUDE is the public include root (default: include). src/ stays private. PRECOMPILE: headers that most sources include; users,
# who compile a library once, wait half as long. INTERNAL: for this project's own tests.
function(quern_cc_library)
  cmake_parse_arguments(A "INTERNAL" "NAME;INCLUDE" "HDRS;SRCS;DEPS;PRIVATE_DEPS;PRECOMPILE" ${ARGN})
  quern_left_out(left_out ${A_DEPS} ${A_PRIVATE_DEPS})
  if(left_out)
    return()
  endif()
  if(NOT A_INCLUDE)
    set(A_INCLUDE include)
  endif()
  set(target quern_${A_NAME})
  quern_installed_deps(deps ${A_DEPS})
  quern_installed_deps(private_deps ${A_PRIVATE_DEPS})
  if(A_SRCS)
    add_library(${target} STATIC ${A_SRCS})
    quern_sanitize_chosen(${A_SRCS})
    set(scope PUBLIC)
    target_include_directories(${target} PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/src)
    target_compile_options(${target} PRIVATE $<TARGET_PROPERTY:quern_options,INTERFACE_COMPILE_OPTIONS> ${QUERN_LIBRARY_OPTIONS})
    target_link_libraries(${target} PUBLIC ${deps} PRIVATE ${private_deps})
    if(A_PRECOMPILE AND NOT QUERN_DEVELOPER)
      target_precompile_headers(${target} PRIVATE ${A_PRECOMPILE})
    endif()
    quern_share_headers(${target} ${A_DEPS} ${A_PRIVATE_DEPS})
  else()
    add_library(${target} INTERFACE)
    set(scope INTERFACE)
    target_link_libraries(${target} INTERFACE ${deps})
  endif()
  target_sources(${target} ${scope} FILE_SET HEADERS BASE_DIRS ${A_INCLUDE} FILES ${A_HDRS})
  target_compile_features(${target} ${scope} cxx_std_20)
  add_library(quern::${A_NAME} ALIAS ${target})
  if(A_INTERNAL)
    set_target_properties(${target} PROPERTIES EXCLUDE_FROM_ALL $<NOT:$<BOOL:${QUERN_BUILD_TESTS}>>)
    return()
  endif()
  quern_install(${A_NAME} HEADERS DEPS ${A_DEPS} ${A_PRIVATE_DEPS})
  if(NOT A_NAME MATCHES "_testing$")
    set_property(GLOBAL APPEND PROPERTY QUERN_MODULES ${A_NAME})
  endif()
endfunction()

# quern_proto_library(NAME n SRCS a.proto .. [DEPS ..] [INTERNAL]): generated code, compiled without our warnings. INTERNAL: it
# is not installed.
function(quern_proto_library)
  cmake_parse_arguments(A "INTERNAL" "NAME" "SRCS;DEPS" ${ARGN})
  set(target quern_${A_NAME})
  add_library(${target} STATIC ${A_SRCS})
  protobuf_generate(TARGET ${target} LANGUAGE cpp IMPORT_DIRS ${CMAKE_CURRENT_SOURCE_DIR}
                    PROTOC_OUT_DIR ${CMAKE_CURRENT_BINARY_DIR})
  target_include_directories(${target} SYSTEM PUBLIC $<BUILD_INTERFACE:${CMAKE_CURRENT_BINARY_DIR}>)
  target_link_libraries(${target} PUBLIC protobuf::libprotobuf ${A_DEPS})
  target_compile_features(${target} PUBLIC cxx_std_20)
  target_compile_options(${target} PRIVATE ${QUERN_LIBRARY_OPTIONS})
  if(QUERN_SANITIZE)
    target_compile_options(${target} PRIVATE -fsanitize=${QUERN_SANITIZE})
  endif()
  add_library(quern::${A_NAME} ALIAS ${target})
  if(NOT A_INTERNAL)
    quern_install(${A_NAME} DEPS protobuf::libprotobuf ${A_DEPS})
  endif()
endfunction()

# quern_cc_binary(NAME n SRCS .. DEPS ..)
function(quern_cc_binary)
  cmake_parse_arguments(A "" "NAME" "SRCS;DEPS" ${ARGN})
  add_executable(${A_NAME} ${A_SRCS})
  target_link_libraries(${A_NAME} PRIVATE quern_options ${A_DEPS})
  quern_share_headers(${A_NAME} ${A_DEPS})
endfunction()

# What nearly every test includes, compiled once. With this and -O1 a test source costs half the time.
if(QUERN_BUILD_TESTS)
  file(CONFIGURE OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/test_headers.cc CONTENT "// Compiled for its headers alone.\n")
  add_library(quern_test_headers OBJECT ${CMAKE_CURRENT_BINARY_DIR}/test_headers.cc)
  target_link_libraries(quern_test_headers PRIVATE quern_options quern::runtime GTest::gmock GTest::gtest)
  target_compile_options(quern_test_headers PRIVATE -O1)
  target_precompile_headers(quern_test_headers PRIVATE <gmock/gmock.h> <gtest/gtest.h> <quern/quern.h>)
endif()

# quern_cc_test(NAME n SRCS .. DEPS .. [LABELS ..] [TIMEOUT s] [ENVIRONMENT A=b] [SERIAL] [OWN_OPTIONS]): a gtest binary, each case a ctest
# case. OWN_OPTIONS: the caller sets compiler options that do not go with the common precompiled headers.
function(quern_cc_test)
  cmake_parse_arguments(A "SERIAL;OWN_OPTIONS" "NAME;TIMEOUT;ENVIRONMENT" "SRCS;DEPS;LABELS" ${ARGN})
  if(NOT QUERN_BUILD_TESTS)
    return()
  endif()
  if(NOT A_LABELS)
    set(A_LABELS unit)
  endif()
  if(NOT A_TIMEOUT)
    set(A_TIMEOUT 180)
  endif()
  add_executable(${A_NAME} ${A_SRCS})
  target_link_libraries(${A_NAME} PRIVATE quern_options ${A_DEPS} GTest::gmock GTest::gtest GTest::gtest_main)
  if(NOT A_OWN_OPTIONS)
    target_compile_options(${A_NAME} PRIVATE -O1)
    target_precompile_headers(${A_NAME} REUSE_FROM quern_test_headers)
  endif()
  if(QUERN_SANITIZE)
    # g++ 12 misreads the standard library where a sanitizer has changed what is inlined.
    target_compile_options(${A_NAME} PRIVATE -Wno-maybe-uninitialized -Wno-array-bounds -Wno-stringop-overflow)
  endif()
  if(A_SERIAL)
    set(serial RUN_SERIAL TRUE)
  endif()
  if(A_ENVIRONMENT)
    set(environment ENVIRONMENT ${A_ENVIRONMENT})
  endif()
  gtest_discover_tests(${A_NAME} DISCOVERY_MODE PRE_TEST PROPERTIES LABELS "${A_LABELS}" TIMEOUT ${A_TIMEOUT} ${serial}
                       ${environment})
endfunction()
