# One helper per kind of target.
#
# To add a module: a folder whose CMakeLists.txt calls quern_cc_library() once, and its name in the list at the end of
# /CMakeLists.txt. Everything else follows from that call: the alias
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
target_compile_features(quern_options INTERFACE cxx_std_23)
if(QUERN_DEVELOPER)
  target_compile_options(quern_options INTERFACE -Wall -Wextra -Wshadow -Wconversion -Wno-sign-conversion)
endif()
if(QUERN_DCHECKS)
  target_compile_options(quern_options INTERFACE -DQUERN_DCHECKS)
endif()
if(QUERN_WERROR)
  target_compile_options(quern_options INTERFACE -Werror)
endif()
if(NOT absl_VERSION OR absl_VERSION VERSION_GREATER_EQUAL 20250814)
  # Current abseil deprecates MutexLock(&mutex), and older releases have no other form.
  target_compile_options(quern_options INTERFACE -Wno-deprecated-declarations)
endif()
if(absl_VERSION AND absl_VERSION VERSION_LESS 20240116)
  # That abseil includes <ciso646>, which libstdc++ has reduced to a warning. Its guard spares us -Wno-cpp.
  target_compile_options(quern_options INTERFACE -D_GLIBCXX_CISO646)
endif()
# Frame pointers cost a message a twentieth of its time; a build that is profiled or sanitized has them.
target_compile_options(quern_options INTERFACE $<$<NOT:$<CONFIG:Release>>:-fno-omit-frame-pointer>)
# GCC collects its garbage from 128 MiB on, which takes a tenth of the time of a unit.
target_compile_options(quern_options INTERFACE $<$<CXX_COMPILER_ID:GNU>:--param=ggc-min-heapsize=524288>)
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 18)
  # Clang 18 gave constrained function templates other names (its release notes); Debian's abseil has the ones of GCC.
  target_compile_options(quern_options INTERFACE -fclang-abi-compat=17)
endif()
set(QUERN_SANITIZER_LIMITS)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # GCC misreads libraries where a sanitizer has changed what is inlined.
  set(QUERN_SANITIZER_LIMITS -Wno-maybe-uninitialized -Wno-array-bounds -Wno-stringop-overflow)
  if(NOT absl_VERSION OR absl_VERSION VERSION_GREATER_EQUAL 20240722)
    # With these checks a function's address is no constant, which abseil's hash_policy_traits.h needs.
    list(APPEND QUERN_SANITIZER_LIMITS -fno-sanitize=null,nonnull-attribute,returns-nonnull-attribute)
  endif()
endif()
if(QUERN_SANITIZE)
  target_compile_options(quern_options INTERFACE -fsanitize=${QUERN_SANITIZE} -fno-sanitize-recover=all
                         -fno-omit-frame-pointer ${QUERN_SANITIZER_LIMITS})
  target_link_options(quern_options INTERFACE -fsanitize=${QUERN_SANITIZE})
endif()
if(QUERN_SANITIZE MATCHES "address" AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_FLAGS_RELEASE MATCHES "-Og")
  # The same checks as calls instead of inline code, which compiles faster at the -Og of the preset and the -O0 of the tests.
  target_compile_options(quern_options INTERFACE --param=asan-instrumentation-with-call-threshold=0)
endif()
# An abseil that is a part of the same build gets that project's sanitizer options.
get_target_property(absl_is_prebuilt absl::config IMPORTED)
if(QUERN_SANITIZE MATCHES "address" AND absl_is_prebuilt AND absl_VERSION VERSION_GREATER_EQUAL 20230125)
  target_compile_options(quern_options INTERFACE -I${CMAKE_CURRENT_LIST_DIR}/asan)
endif()
if(QUERN_SANITIZE_SOURCES)
  target_link_options(quern_options INTERFACE -fsanitize=address,undefined)
endif()
if(QUERN_SANITIZE MATCHES "thread")
  include(tsan_absl)
  if(PROJECT_IS_TOP_LEVEL)  # another project may compile protobuf for the sanitizer
    target_compile_options(quern_options INTERFACE -I${CMAKE_CURRENT_LIST_DIR}/tsan)
  endif()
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
    # runtime/support is read before runtime, and lies between its two libraries.
    if(target MATCHES "^quern::" AND NOT TARGET ${target} AND NOT target STREQUAL "quern::runtime_base")
      if(QUERN_BUILD_CLUSTER AND QUERN_BUILD_NATS AND QUERN_BUILD_SQLITE)
        message(FATAL_ERROR "${target} is needed here, and nothing has defined it yet")
      endif()
      set(${result} ON PARENT_SCOPE)
    endif()
  endforeach()
endfunction()

include(shared_headers)
include(units)

# quern_share_optimised_headers(target dependency..). The runtime itself shares none: it is built the same with and without protobuf.
function(quern_share_optimised_headers target)
  list(FILTER ARGN INCLUDE REGEX "^quern::(runtime|cluster|channel_actors|durable|datacenter|admin|node|quern)$")
  if(ARGN)
    quern_share_headers(${target} runtime)
  elseif(NOT target MATCHES "^quern_(runtime|runtime_base|support)$")
    quern_share_headers(${target} base)
  endif()
endfunction()

# quern_cc_library(NAME n [INCLUDE dir] [HDRS ..] [SRCS ..] [DEPS ..] [PRIVATE_DEPS ..] [COLD] [INTERNAL] [PRIVATE])
# INCLUDE is the public include root (default: include). src/ stays private. COLD: optimised less (units.cmake).
# INTERNAL: for this project's own tests. PRIVATE: for the sources of other libraries; only its archive is installed.
function(quern_cc_library)
  cmake_parse_arguments(A "COLD;INTERNAL;PRIVATE" "NAME;INCLUDE" "HDRS;SRCS;DEPS;PRIVATE_DEPS" ${ARGN})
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
    quern_compile_in_units(${target})
    set(scope PUBLIC)
    target_include_directories(${target} PRIVATE ${CMAKE_CURRENT_SOURCE_DIR}/src)
    target_compile_options(${target} PRIVATE $<TARGET_PROPERTY:quern_options,INTERFACE_COMPILE_OPTIONS> ${QUERN_LIBRARY_OPTIONS})
    target_link_libraries(${target} PUBLIC ${deps} PRIVATE ${private_deps})
    if(A_COLD)
      target_compile_options(${target} PRIVATE ${QUERN_COLD_OPTIONS})
    endif()
    quern_share_optimised_headers(${target} ${A_DEPS} ${A_PRIVATE_DEPS})
  else()
    add_library(${target} INTERFACE)
    set(scope INTERFACE)
    target_link_libraries(${target} INTERFACE ${deps})
  endif()
  target_compile_features(${target} ${scope} cxx_std_23)
  add_library(quern::${A_NAME} ALIAS ${target})
  if(A_PRIVATE)
    target_include_directories(${target} ${scope} $<BUILD_INTERFACE:${CMAKE_CURRENT_SOURCE_DIR}/include>)
    quern_install(${A_NAME} DEPS ${A_DEPS} ${A_PRIVATE_DEPS})
    return()
  endif()
  target_sources(${target} ${scope} FILE_SET HEADERS BASE_DIRS ${A_INCLUDE} FILES ${A_HDRS})
  if(A_INTERNAL)
    set_target_properties(${target} PROPERTIES EXCLUDE_FROM_ALL $<NOT:$<BOOL:${QUERN_BUILD_TESTS}>>)
    return()
  endif()
  quern_install(${A_NAME} HEADERS DEPS ${A_DEPS} ${A_PRIVATE_DEPS})
  if(NOT A_NAME MATCHES "_testing$")
    set_property(GLOBAL APPEND PROPERTY QUERN_MODULES ${A_NAME})
  endif()
endfunction()

# quern_include_sources(target module..): lets the target include the private headers of these modules.
function(quern_include_sources target)
  if(TARGET ${target})
    foreach(module ${ARGN})
      target_include_directories(${target} PRIVATE ${PROJECT_SOURCE_DIR}/${module}/src)
    endforeach()
  endif()
endfunction()

# quern_proto_library(NAME n SRCS a.proto .. [DEPS ..] [COLD] [INTERNAL]): generated code, compiled without our warnings. INTERNAL: it
# is not installed.
function(quern_proto_library)
  cmake_parse_arguments(A "COLD;INTERNAL" "NAME" "SRCS;DEPS" ${ARGN})
  set(target quern_${A_NAME})
  add_library(${target} STATIC ${A_SRCS})
  protobuf_generate(TARGET ${target} LANGUAGE cpp IMPORT_DIRS ${CMAKE_CURRENT_SOURCE_DIR}
                    PROTOC_OUT_DIR ${CMAKE_CURRENT_BINARY_DIR})
  target_include_directories(${target} SYSTEM PUBLIC $<BUILD_INTERFACE:${CMAKE_CURRENT_BINARY_DIR}>)
  target_link_libraries(${target} PUBLIC protobuf::libprotobuf ${A_DEPS})
  target_compile_features(${target} PUBLIC cxx_std_23)
  target_compile_options(${target} PRIVATE $<TARGET_PROPERTY:quern_options,INTERFACE_COMPILE_OPTIONS> ${QUERN_LIBRARY_OPTIONS} -w)
  if(A_COLD)
    target_compile_options(${target} PRIVATE ${QUERN_COLD_OPTIONS})
  endif()
  quern_share_headers(${target} base)
  add_library(quern::${A_NAME} ALIAS ${target})
  if(NOT A_INTERNAL)
    quern_install(${A_NAME} DEPS protobuf::libprotobuf ${A_DEPS})
  endif()
endfunction()

# quern_cc_binary(NAME n SRCS .. DEPS .. [UNOPTIMISED]). UNOPTIMISED: the program's own code runs for moments.
function(quern_cc_binary)
  cmake_parse_arguments(A "UNOPTIMISED" "NAME" "SRCS;DEPS" ${ARGN})
  add_executable(${A_NAME} ${A_SRCS})
  quern_compile_in_units(${A_NAME})
  target_link_libraries(${A_NAME} PRIVATE quern_options ${QUERN_PROGRAM_DEPS} ${A_DEPS})
  if(A_UNOPTIMISED)
    target_compile_options(${A_NAME} PRIVATE -O0)
    quern_share_headers(${A_NAME} program)
  else()
    quern_share_optimised_headers(${A_NAME} ${A_DEPS})
  endif()
endfunction()

# quern_cc_test(NAME n SRCS .. DEPS .. [LABELS ..] [TIMEOUT s] [ENVIRONMENT A=b] [SERIAL] [OPTIMISED]): a gtest binary,
# each case a ctest case. OPTIMISED: it simulates for longer than it compiles.
function(quern_cc_test)
  cmake_parse_arguments(A "SERIAL;OPTIMISED" "NAME;TIMEOUT;ENVIRONMENT" "SRCS;DEPS;LABELS" ${ARGN})
  if(NOT QUERN_BUILD_TESTS)
    return()
  endif()
  if(NOT A_LABELS)
    set(A_LABELS unit)
  endif()
  if(NOT A_TIMEOUT)
    set(A_TIMEOUT 180)
  endif()
  if(QUERN_SANITIZE)
    math(EXPR A_TIMEOUT "5 * ${A_TIMEOUT}")
  endif()
  add_executable(${A_NAME} ${A_SRCS})
  target_link_libraries(${A_NAME} PRIVATE quern_options ${QUERN_PROGRAM_DEPS} ${A_DEPS} GTest::gmock GTest::gtest GTest::gtest_main)
  quern_compile_in_units(${A_NAME})
  if(A_OPTIMISED AND NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
    target_compile_options(${A_NAME} PRIVATE ${QUERN_O1})
    quern_share_headers(${A_NAME} runtime)
  else()
    target_compile_options(${A_NAME} PRIVATE -O0)
    quern_share_headers(${A_NAME} test)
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
