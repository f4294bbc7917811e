set(tls_srcs src/without_openssl.cc)
set(tls_deps)
if(QUERN_BUILD_TLS)
  set(tls_srcs src/tls_client.cc)
  set(tls_deps quern::support_tls OpenSSL::Crypto OpenSSL::SSL)
endif()
quern_cc_library(
  NAME control_plane_etcd
  HDRS include/quern/cluster/etcd_control_plane.h include/quern/cluster/internal/etcd_snapshot.h
  SRCS
    src/etcd_calls.cc
    src/etcd_control_plane.cc
    src/etcd_error.cc
    src/etcd_files.cc
    src/etcd_link.cc
    src/etcd_listing.cc
    src/etcd_records.cc
    src/etcd_survey.cc
    src/etcd_url.cc
    src/etcd_watch.cc
    src/grpc_connection.cc
    src/lease_sweeper.cc
    ${tls_srcs}
  DEPS quern::cluster_control_plane
  PRIVATE_DEPS quern::remoting quern::support quern::etcd_proto absl::strings absl::synchronization ${tls_deps} PkgConfig::QUERN_NGHTTP2
  COLD)
