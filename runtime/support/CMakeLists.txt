# Tools that several modules need, one of each. They know quern::runtime_base and nothing above it, and their headers are not installed.
# There is one library per set of dependencies, so that quern::runtime needs neither OpenSSL nor libnats.
quern_cc_library(
  NAME support PRIVATE COLD
  SRCS src/cause.cc src/private_files.cc src/url.cc
  DEPS quern::runtime_base absl::strings absl::synchronization)

quern_cc_library(
  NAME support_process PRIVATE COLD
  SRCS src/subprocess.cc src/watched_process.cc
  DEPS quern::support)

if(NOT QUERN_BUILD_CLUSTER)
  return()
endif()

set(tls)
set(nats_tls src/nats/without_tls.cc)
if(QUERN_BUILD_TLS)
  quern_cc_library(
    NAME support_tls PRIVATE COLD
    SRCS src/openssl.cc src/tls.cc src/x509.cc
    DEPS quern::support OpenSSL::SSL OpenSSL::Crypto)
  set(tls quern::support_tls)
  set(nats_tls src/nats/tls_watch.cc)
endif()

quern_cc_library(
  NAME support_http PRIVATE COLD
  SRCS src/http_client.cc
  DEPS quern::support
  PRIVATE_DEPS ${tls} PkgConfig::QUERN_CURL)
if(QUERN_BUILD_TLS)
  target_compile_definitions(quern_support_http PRIVATE QUERN_HTTP_TLS)
endif()

if(QUERN_BUILD_NATS)
  quern_cc_library(
    NAME support_nats PRIVATE COLD
    SRCS src/nats/connect.cc src/nats/login_watch.cc src/nats/urls.cc ${nats_tls}
    DEPS quern::support PkgConfig::NATS
    PRIVATE_DEPS ${tls} Threads::Threads)
endif()
