include_directories(. ${PROJECT_SOURCE_DIR}/cluster/src)

# Membership, the grain directory and control planes, separately, in virtual time.
quern_cc_test(
  NAME quern_cluster_test
  SRCS activation_order_test.cc eviction_test.cc failed_activation_test.cc forwarders_test.cc grain_directory_test.cc
       grain_state_record_test.cc lease_renewal_test.cc local_activations_test.cc location_cache_test.cc membership_test.cc
       partition_map_test.cc past_activations_test.cc placement_test.cc search_gate_test.cc vertex_cover_test.cc view_test.cc
  DEPS quern::cluster_protocol quern::cluster_proto quern::control_plane_embedded quern::control_plane_testing quern::runtime_testing
       quern::sqlite_state_store PkgConfig::SQLITE3)
quern_test_unit(quern_cluster_test control_plane control_plane_state_store_fault_test.cc control_plane_state_store_test.cc
                creation_tally_test.cc embedded_control_plane_test.cc keys_test.cc linearizability_test.cc read_window_test.cc
                roll_call_test.cc scoped_control_plane_test.cc state_eraser_test.cc state_page_test.cc state_transfer_test.cc
                store_guard_test.cc store_incarnation_test.cc stored_text_test.cc unknown_write_test.cc wake_event_test.cc
                ../examples/control_plane_kit_test.cc)

# The renewal, loss, replacement and observation of leases, in virtual time.
quern_cc_test(
  NAME quern_membership_test OPTIMISED
  SRCS membership/bad_records_test.cc membership/lease_times_test.cc membership/lost_lease_test.cc membership/many_at_once_test.cc
       membership/observers_test.cc membership/reach_check_test.cc membership/renewal_history_test.cc membership/suspicion_test.cc
  DEPS quern::cluster_protocol quern::control_plane_embedded quern::cluster_proto quern::runtime_testing
  TIMEOUT 300)

# Complete nodes in one process, connected by real sockets.
quern_cc_test(
  NAME quern_node_test
  SRCS absences_test.cc actor_address_test.cc actor_spawner_test.cc actor_watch_test.cc actor_wire_test.cc ask_many_test.cc
       client_rules_test.cc client_test.cc contacts_test.cc eager_grains_test.cc exit_lock_test.cc grain_caller_test.cc
       kinds_of_others_test.cc member_list_test.cc named_actors_test.cc node_activation_test.cc node_address_test.cc node_collision_test.cc
       node_context_test.cc node_failure_test.cc node_fence_test.cc node_leaving_test.cc node_passage_test.cc node_security_test.cc
       node_test.cc not_activated_test.cc process_identity_test.cc remote_actors_test.cc run_and_wait_test.cc view_publisher_test.cc
       ../../cluster/fuzz/actor_message_fuzz.cc
  DEPS quern::cluster quern::cluster_proto quern::control_plane_embedded quern::runtime_testing
  LABELS integration)
quern_unit(quern_node_test nodes node_)
target_include_directories(quern_node_test PRIVATE ${PROJECT_SOURCE_DIR}/cluster/fuzz)

# Nodes with many workers. CI also runs this program under ThreadSanitizer.
quern_cc_test(
  NAME quern_lanes_test
  SRCS parallel_activation_test.cc lanes/blocked_threads_test.cc lanes/refused_watch_test.cc lanes/traffic_test.cc lanes/unread_log_test.cc
  DEPS quern::cluster quern::cluster_proto quern::control_plane_embedded quern::runtime_testing
  LABELS integration)

# These tests run a real nats-server, some behind a proxy that misbehaves: the one in PATH, or the program named by QUERN_NATS_SERVER.
quern_cc_test(
  NAME quern_nats_test
  SRCS data_folder_test.cc jetstream_wire_test.cc leader_placement_test.cc local_nats_server_test.cc nats_conformance_test.cc
       nats_control_plane_test.cc nats_load_test.cc nats_server_fault_test.cc nats_server_test.cc nats/nats_batch_test.cc
       nats/nats_bucket_test.cc nats/nats_dial_error_test.cc nats/nats_login_test.cc nats/nats_loss_test.cc nats/nats_many_records_test.cc
       nats/nats_members_test.cc nats/nats_process_test.cc nats/nats_proxy.cc nats/nats_reconnect_test.cc nats/nats_security_test.cc
       nats/nats_setup_test.cc nats/nats_tls_test.cc nats/nats_url_test.cc nats/openssl_exit_test.cc nats/replica_choice_test.cc
       nats/security_files_test.cc
  DEPS quern::control_plane_nats quern::control_plane_testing quern::cluster_proto quern::remoting quern::runtime_testing
       quern::support_nats quern::support_process OpenSSL::Crypto OpenSSL::SSL PkgConfig::NATS
  LABELS integration
  TIMEOUT 300)
quern_include_sources(quern_nats_test cluster/providers/nats)
quern_cc_binary(NAME quern_nats_server_holder SRCS nats_server_holder.cc DEPS quern::control_plane_nats UNOPTIMISED)
target_compile_definitions(quern_nats_test PRIVATE QUERN_NATS_SERVER_HOLDER="$<TARGET_FILE:quern_nats_server_holder>")
add_dependencies(quern_nats_test quern_nats_server_holder)

# Three servers elect their leaders for minutes, so only `./dev faults` runs this program.
quern_cc_binary(
  NAME quern_three_servers_test
  SRCS nats/three_servers_test.cc
  DEPS quern::control_plane_nats quern::control_plane_testing quern::remoting quern::support_nats quern::support_process GTest::gmock
       GTest::gtest_main
  UNOPTIMISED)
quern_include_sources(quern_three_servers_test cluster/providers/nats)

# The control plane on `etcd` and `etcdctl` from PATH, which each test starts on free ports of its own.
quern_cc_test(
  NAME quern_etcd_test
  SRCS etcd/etcd_conformance_test.cc etcd/etcd_control_plane_test.cc etcd/etcd_history_test.cc etcd/etcd_node_test.cc
       etcd/etcd_security_test.cc etcd/etcd_test_cluster.cc ../examples/etcd_test.cc ../examples/state_transfer_test.cc
  DEPS quern::control_plane_etcd quern::control_plane_testing quern::node quern::runtime_testing quern::sqlite_state_store
       quern::support_http OpenSSL::Crypto
  LABELS integration)
quern_include_sources(quern_etcd_test cluster/providers/etcd)
if(TARGET quern_sample_cluster_hello)
  target_compile_definitions(quern_etcd_test PRIVATE QUERN_CLUSTER_HELLO="$<TARGET_FILE:quern_sample_cluster_hello>")
  add_dependencies(quern_etcd_test quern_sample_cluster_hello)
endif()
