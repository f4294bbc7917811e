# What the machine has to have, for the parts that are switched on. A new one: here, in packages.txt, in environment.yml, and in
# cmake/install.cmake (quern_package).
include_guard(GLOBAL)

# ./dev names the parts that its command does without, and configures again when a later command needs one of them.
set(QUERN_OPTIONAL_PARTS "" CACHE STRING "Parts that are left out if a package is missing, for example NATS;TESTS")
set(quern_is_whole ON)
set(quern_optional_parts ${QUERN_OPTIONAL_PARTS} FETCH POSTGRES SNAPPY)
if(NOT PROJECT_IS_TOP_LEVEL)  # programs that are older than these parts do not ask for them
  list(APPEND quern_optional_parts TLS ZSTD BROTLI GZIP TOML ETCD SQLITE)
endif()

# quern_require_version(what found oldest): ends the configuration if the version `found` is known and too old
function(quern_require_version what found oldest)
  if(found AND found VERSION_LESS oldest)
    message(FATAL_ERROR "Quern needs ${what} ${oldest} or later, but found ${found} (see docs/install.md).")
  endif()
endfunction()

# quern_require(found package): ends the configuration unless the variable `found` is true
function(quern_require found package)
  if(NOT ${found})
    message(FATAL_ERROR "Quern needs ${package}, which is not installed (see docs/install.md).")
  endif()
endfunction()

# quern_part_needs(PART found what package): unless the variable `found` is true, switches an optional QUERN_BUILD_<PART> off for this
# configuration, or else ends the configuration
function(quern_part_needs part found what package)
  if(${found} OR NOT QUERN_BUILD_${part})
    return()
  elseif(NOT part IN_LIST quern_optional_parts)
    message(FATAL_ERROR "Quern: ${what} needs ${package}, which is not installed. Install it (packages.txt has Debian's names), "
                        "or do without: -DQUERN_BUILD_${part}=OFF")
  endif()
  message(STATUS "Quern: without ${what}, because ${package} is not installed")
  set(QUERN_BUILD_${part} OFF PARENT_SCOPE)
  set(quern_is_whole OFF PARENT_SCOPE)
endfunction()

# quern_find_modules(PART PREFIX what package module..): defines PkgConfig::<PREFIX> if the part is switched on
macro(quern_find_modules part prefix what package)
  if(QUERN_BUILD_${part})
    pkg_check_modules(${prefix} IMPORTED_TARGET ${ARGN})
    quern_part_needs(${part} ${prefix}_FOUND "${what}" "${package}")
  endif()
endmacro()

if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  quern_require_version(g++ "${CMAKE_CXX_COMPILER_VERSION}" 16)
endif()
find_package(Threads REQUIRED)
find_package(PkgConfig)
quern_require(PKG_CONFIG_FOUND pkg-config)

find_package(Boost CONFIG QUIET HINTS ${BOOST_ROOT} ENV BOOST_ROOT)
quern_require(Boost_FOUND "Boost 1.81 or later")
quern_require_version(Boost "${Boost_VERSION_STRING}" 1.81)
set(Boost_USE_STATIC_LIBS ON)
find_package(Boost CONFIG QUIET COMPONENTS context)
if(NOT TARGET Boost::context)  # conda-forge has only shared libraries
  set(Boost_USE_STATIC_LIBS OFF)
  find_package(Boost CONFIG QUIET COMPONENTS context)
endif()
quern_require(boost_context_FOUND Boost.Context)

find_package(absl QUIET)
quern_require(absl_FOUND abseil)
quern_require_version(abseil "${absl_VERSION}" 20220623)  # for AnyInvocable
pkg_check_modules(XXHASH IMPORTED_TARGET libxxhash)
quern_require(XXHASH_FOUND xxHash)
quern_require_version(xxHash "${XXHASH_VERSION}" 0.8.0)  # XXH3 is stable from there on

if(QUERN_BUILD_CLUSTER)
  # From release 22 on protobuf links abseil, which only its own package file says. Debian's 3.21 has no such file. That file refuses
  # to be read after CMake's module, which a project around this one may have used.
  set(Protobuf_FOUND OFF)
  if(NOT TARGET protobuf::libprotobuf OR Protobuf_CONFIG OR protobuf_CONFIG)
    find_package(Protobuf CONFIG QUIET)
  endif()
  if(Protobuf_FOUND)
    set(QUERN_PROTOBUF_MODE CONFIG)
  else()
    find_package(Protobuf MODULE QUIET)
  endif()
  if(NOT TARGET protobuf::protoc)
    set(Protobuf_FOUND OFF)
  endif()
  if(Protobuf_FOUND AND NOT "CLUSTER" IN_LIST quern_optional_parts)
    quern_require_version(protobuf "${Protobuf_VERSION}" 3.21)
  endif()
  if(Protobuf_VERSION VERSION_LESS 3.21)
    set(Protobuf_FOUND OFF)
  endif()
  quern_part_needs(CLUSTER Protobuf_FOUND "a cluster" protobuf)
endif()
pkg_check_modules(QUERN_CURL IMPORTED_TARGET libcurl>=7.87)  # for CURLOPT_QUICK_EXIT
quern_part_needs(CLUSTER QUERN_CURL_FOUND "a cluster" "libcurl 7.87 or later")
block(PROPAGATE QUERN_BUILD_FETCH)  # the runtime alone is whole without it
  quern_part_needs(FETCH QUERN_CURL_FOUND "Fetch()" "libcurl 7.87 or later")
endblock()
if(QUERN_BUILD_CLUSTER)
  pkg_check_modules(QUERN_CARES IMPORTED_TARGET libcares)
  if(PROJECT_IS_TOP_LEVEL)
    quern_part_needs(CLUSTER QUERN_CARES_FOUND "a cluster" libc-ares)
  elseif(NOT QUERN_CARES_FOUND)  # programs that are older than gossip do not ask for it
    message(STATUS "Quern: gossip looks up no names, because libc-ares is not installed")
  endif()
endif()
if(QUERN_BUILD_CLUSTER)
  if(QUERN_BUILD_TLS)
    if(QUERN_STATIC)
      set(OPENSSL_USE_STATIC_LIBS ON)
    endif()
    find_package(OpenSSL 3.0 QUIET)
    quern_part_needs(TLS OPENSSL_FOUND "encryption between nodes" "OpenSSL 3.0 or later")
  endif()
  quern_find_modules(ZSTD QUERN_ZSTD "compression with zstd" libzstd libzstd)
  # A static link needs the third.
  quern_find_modules(BROTLI QUERN_BROTLI "compression with brotli" libbrotli libbrotlienc libbrotlidec libbrotlicommon)
  quern_find_modules(GZIP QUERN_GZIP "compression with gzip" zlib zlib)
  block(PROPAGATE QUERN_BUILD_SNAPPY)  # nothing else needs it, so the build stays whole without it
    if(QUERN_BUILD_SNAPPY)  # only some distributions add a file for pkg-config
      find_path(QUERN_SNAPPY_INCLUDE_DIR snappy.h)
      find_library(QUERN_SNAPPY_LIBRARY snappy)
      quern_part_needs(SNAPPY QUERN_SNAPPY_INCLUDE_DIR "compression with snappy" libsnappy-dev)
      quern_part_needs(SNAPPY QUERN_SNAPPY_LIBRARY "compression with snappy" libsnappy-dev)
    endif()
  endblock()
  if(QUERN_BUILD_SNAPPY)
    add_library(Found::QUERN_SNAPPY INTERFACE IMPORTED)
    target_include_directories(Found::QUERN_SNAPPY INTERFACE ${QUERN_SNAPPY_INCLUDE_DIR})
    target_link_libraries(Found::QUERN_SNAPPY INTERFACE ${QUERN_SNAPPY_LIBRARY})
  endif()
  if(QUERN_BUILD_TOML)
    find_path(QUERN_TOML_INCLUDE_DIR toml++/toml.h)  # its headers suffice, so programs link nothing more
    quern_part_needs(TOML QUERN_TOML_INCLUDE_DIR "the reader of configuration files" toml++)
  endif()
  quern_find_modules(NATS NATS "the control plane on NATS" libnats libnats)
  quern_find_modules(ETCD QUERN_NGHTTP2 "the control plane on etcd" libnghttp2 libnghttp2)
endif()
if(QUERN_BUILD_TOOLS AND QUERN_BUILD_CLUSTER AND QUERN_BUILD_TLS)
  find_package(CLI11 QUIET)
  quern_part_needs(TOOLS CLI11_FOUND "the program quern" CLI11)
endif()
# For SQLITE_OPEN_EXRESCODE.
quern_find_modules(SQLITE SQLITE3 "the state store on SQLite" "libsqlite3 3.37 or later" sqlite3>=3.37)
if(QUERN_STATIC)  # distributions have no static Kerberos, which their libpq and libcurl need
  set(QUERN_BUILD_FETCH OFF)
  set(QUERN_BUILD_POSTGRES OFF)
endif()
block(PROPAGATE QUERN_BUILD_POSTGRES)  # nothing else needs it, so the build stays whole without it
  quern_find_modules(POSTGRES QUERN_PQ "the state store on PostgreSQL" "libpq 14 or later" libpq>=14)  # for pipelines
endblock()

# Tests and benchmarks that were not asked for wait until all libraries are there.
foreach(part TESTS BENCH)
  if(part IN_LIST quern_optional_parts)
    quern_part_needs(${part} quern_is_whole "the part ${part}" "a library above")
  endif()
endforeach()
if(QUERN_BUILD_TESTS)
  find_package(GTest QUIET)
  if(NOT TARGET GTest::gmock)
    set(GTest_FOUND OFF)
  endif()
  quern_part_needs(TESTS GTest_FOUND "the test suite" "GoogleTest with GoogleMock")
  find_package(rapidcheck QUIET)
  quern_part_needs(TESTS rapidcheck_FOUND "the test suite" RapidCheck)
  find_package(Python3 3.15 QUIET COMPONENTS Interpreter)
  quern_part_needs(TESTS Python3_FOUND "the test suite" "Python 3.15")
endif()
if(QUERN_BUILD_TESTS)
  include(GoogleTest)
  enable_testing()
endif()
if(QUERN_BUILD_BENCH)
  find_package(benchmark QUIET)
  quern_part_needs(BENCH benchmark_FOUND "the benchmark suite" "Google Benchmark")
  find_package(Boost CONFIG QUIET COMPONENTS fiber context)  # the floor that ./dev bench compares with
  quern_part_needs(BENCH boost_fiber_FOUND "the benchmark suite" Boost.Fiber)
endif()
if(QUERN_STATIC)
  include(static)
endif()
