set(tls_srcs src/without_openssl.cc)
set(tls_deps)
if(QUERN_BUILD_TLS)
  set(tls_srcs src/certificate_files.cc src/members/derived_certificates.cc)
  set(tls_deps quern::support_tls OpenSSL::Crypto OpenSSL::SSL)
endif()
quern_cc_library(
  NAME control_plane_nats
  HDRS
    include/quern/cluster/internal/existing_plane.h
    include/quern/cluster/internal/nats_client.h
    include/quern/cluster/internal/nats_servers.h
    include/quern/cluster/internal/replica_choice.h
    include/quern/cluster/internal/stream_settings.h
    include/quern/cluster/local_nats_server.h
    include/quern/cluster/nats_control_plane.h
    include/quern/cluster/nats_members.h
    include/quern/cluster/nats_server.h
  SRCS
    src/bucket_settings.cc
    src/data_folder.cc
    src/disk_waits.cc
    src/existing_plane.cc
    src/free_port.cc
    src/jetstream_wire.cc
    src/leader_placement.cc
    src/local_nats_server.cc
    src/nearest_servers.cc
    src/members/key_certificates.cc
    src/members/member_checks.cc
    src/members/nats_members.cc
    src/members/server_health.cc
    src/members/server_list.cc
    src/nats_batch_format.cc
    src/nats_batch_journal.cc
    src/nats_batch_recovery.cc
    src/nats_batcher.cc
    src/nats_bucket.cc
    src/nats_client.cc
    src/nats_connection.cc
    src/nats_control_plane.cc
    src/nats_dial_error.cc
    src/nats_dialer.cc
    src/nats_listing.cc
    src/nats_scan.cc
    src/nats_login.cc
    src/nats_loop.cc
    src/nats_reader.cc
    src/nats_requests.cc
    src/nats_server.cc
    src/nats_server_diagnosis.cc
    src/nats_server_info.cc
    src/nats_server_supervisor.cc
    src/nats_servers.cc
    src/nats_session.cc
    src/nats_watch.cc
    src/nats_writer.cc
    src/option_file.cc
    src/replica_choice.cc
    src/security_files.cc
    src/server_configuration.cc
    src/server_probe.cc
    src/settings_audit.cc
    src/stream_settings.cc
    ${tls_srcs}
  DEPS quern::cluster_control_plane
  PRIVATE_DEPS quern::remoting quern::support quern::support_nats quern::support_process
               absl::strings absl::synchronization absl::time Boost::headers ${tls_deps} PkgConfig::NATS)
quern_unit(quern_control_plane_nats records src/jetstream_wire src/nats_b src/nats_client src/nats_con src/nats_listing src/nats_loop
           src/nats_reader src/nats_requests src/nats_session src/nats_watch src/nats_writer)
quern_unit(quern_control_plane_nats setup COLD src)
