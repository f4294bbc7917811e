# Whole nodes on real sockets: their options, starts and stops.
quern_cc_test(
  NAME quern_cluster_node_test
  SRCS address_option_test.cc bad_input_test.cc cluster_client_test.cc cluster_node_test.cc control_plane_url_test.cc
       datacenter_node_test.cc local_control_plane_test.cc node_channels_test.cc node_gossip_test.cc node_life_test.cc
       node_placement_test.cc node_recovery_test.cc node_wire_test.cc plain_struct_test.cc secured_control_plane_test.cc
       stop_mailbox_test.cc websocket_cluster_test.cc
  DEPS quern::node quern::cluster_proto quern::control_plane_testing quern::control_plane_embedded quern::control_plane_nats
       quern::channel_nats quern::sqlite_state_store quern::runtime_testing quern::remoting_testing quern::support_tls OpenSSL::Crypto
       OpenSSL::SSL absl::synchronization
  LABELS integration
  TIMEOUT 240)
quern_test_unit(quern_cluster_node_test datacenters changed_homes_test.cc datacenter_client_test.cc datacenters_test.cc
                embedded_restart_test.cc forwarded_codec_test.cc global_scope_test.cc home_states_test.cc left_json_test.cc
                namesakes_test.cc reply_sweep_test.cc)
quern_test_unit(quern_cluster_node_test checks crash_ledger_test.cc first_choice_test.cc lost_streams_test.cc refused_checks_test.cc
                safe_defaults_test.cc start_checks_test.cc config/config_test.cc config/environment_test.cc config/values_test.cc
                ../../../service/node/fuzz/config_fuzz.cc ../../examples/config_test.cc)
quern_include_sources(quern_cluster_node_test service/node datacenter remoting)
target_include_directories(quern_cluster_node_test PRIVATE ${PROJECT_SOURCE_DIR}/service/node/fuzz ${PROJECT_SOURCE_DIR}/tests)
target_compile_definitions(quern_cluster_node_test PRIVATE QUERN_CONFIGURATION_PAGE="${PROJECT_SOURCE_DIR}/docs/reference/configuration.md")

# Whole clusters in virtual time.
quern_cc_test(
  NAME quern_test_cluster_test
  SRCS coordination/election_test.cc coordination/global_lock_test.cc coordination/lock_faults_test.cc coordination/lock_rules_test.cc
       coordination/lock_storm_test.cc coordination/locks_test.cc testing/activation_end_test.cc testing/assembly_test.cc
       testing/changed_message_test.cc testing/first_ask_test.cc testing/home_move_test.cc testing/named_storm_test.cc
       testing/node_storm_test.cc testing/outage_test.cc testing/router_test.cc testing/stateless_test.cc testing/test_cluster_test.cc
  DEPS quern::node_testing quern::cluster_proto quern::lock_proto absl::strings)
quern_test_unit(quern_test_cluster_test work testing/accepted_work_test.cc testing/endless_tells_test.cc testing/failing_consumer_test.cc
                testing/failure_rule_test.cc testing/last_handlers_test.cc testing/moved_work_test.cc testing/moving_topics_test.cc
                testing/own_stops_test.cc testing/parking_test.cc testing/sender_flush_test.cc testing/standing_work_test.cc)
quern_test_unit(quern_test_cluster_test moves testing/call_order_test.cc testing/end_by_force_test.cc testing/fitness_test.cc
                testing/foreign_routee_test.cc testing/gone_forwarder_test.cc testing/handed_over_test.cc testing/hot_receiver_test.cc
                testing/late_tell_test.cc testing/memory_bound_test.cc testing/moves_test.cc testing/shared_routes_test.cc
                testing/slow_store_test.cc testing/tell_order_property_test.cc)
quern_test_unit(quern_test_cluster_test stores testing/eager_writes_test.cc testing/erasure_test.cc testing/grain_scopes_test.cc
                testing/local_reads_test.cc testing/region_storm_test.cc testing/regions_test.cc testing/retirement_test.cc
                testing/rows_failover_test.cc testing/test_datacenters_test.cc testing/upgrade_step_test.cc)
quern_include_sources(quern_test_cluster_test cluster)

# A program's second release: changed types and options, indexes, and the check before a deployment.
quern_cc_test(
  NAME quern_changes_test
  SRCS releases/bare_values_test.cc releases/changes_test.cc releases/event_changes_test.cc releases/signs_test.cc
  DEPS quern::node_testing quern::runtime_testing quern::json absl::strings protobuf::libprotobuf)
quern_unit(quern_changes_test values releases/bare_values releases/signs)
quern_cc_test(
  NAME quern_releases_test
  SRCS releases/check_test.cc releases/events_test.cc releases/extremes_test.cc releases/indexes_test.cc releases/refresh_test.cc
       releases/waiting_check_test.cc
  DEPS quern::node_testing quern::postgres_state_store quern::local_postgres quern::sqlite_state_store quern::runtime_testing
       quern::control_plane_nats quern::channel_nats PkgConfig::QUERN_PQ PkgConfig::SQLITE3 absl::strings absl::synchronization
  LABELS integration)
quern_unit(quern_releases_test waiting releases/waiting_check)
target_compile_definitions(quern_releases_test PRIVATE ${postgres_template})
