if(TARGET quern_node)
  set(nats_sources)
  set(nats_deps)
  if(TARGET quern_control_plane_nats AND QUERN_BUILD_TLS)
    set(nats_sources local_control_plane_test.cc node_recovery_test.cc secured_control_plane_test.cc)
    set(nats_deps quern::control_plane_nats OpenSSL::Crypto)
  endif()
  quern_cc_test(
    NAME quern_cluster_node_test
    SRCS
      address_option_test.cc
      bad_input_test.cc
      cluster_client_test.cc
      cluster_node_test.cc
      control_plane_url_test.cc
      datacenter_node_test.cc
      node_channels_test.cc
      node_gossip_test.cc
      node_life_test.cc
      stop_mailbox_test.cc
      node_placement_test.cc
      node_wire_test.cc
      plain_struct_test.cc
      ${nats_sources}
    DEPS quern::node quern::support quern::cluster quern::cluster_proto quern::control_plane_testing
         quern::control_plane_embedded quern::datacenter quern::runtime_testing ${nats_deps}
    LABELS integration
    TIMEOUT 120)
  quern_unit(quern_cluster_node_test node node_)
  # Some tests include private headers of the module.
  target_include_directories(quern_cluster_node_test PRIVATE ${PROJECT_SOURCE_DIR}/service/node/src)
  quern_cc_test(
    NAME quern_datacenters_test
    SRCS datacenter_client_test.cc datacenters_test.cc forwarded_codec_test.cc
    DEPS quern::node quern::support quern::control_plane_embedded absl::synchronization
    LABELS integration
    TIMEOUT 240)
  target_include_directories(quern_datacenters_test PRIVATE ${PROJECT_SOURCE_DIR}/service/node/src)
  quern_cc_test(
    NAME quern_changed_homes_test
    SRCS changed_homes_test.cc left_json_test.cc namesakes_test.cc
    DEPS quern::node quern::control_plane_embedded absl::synchronization
    LABELS integration
    TIMEOUT 120)
  target_include_directories(quern_changed_homes_test PRIVATE ${PROJECT_SOURCE_DIR}/service/node/src ${PROJECT_SOURCE_DIR}/datacenter/src)
endif()
if(TARGET quern_node AND TARGET quern_sqlite_state_store AND TARGET quern_control_plane_nats)
  quern_cc_test(NAME quern_home_states_test SRCS home_states_test.cc reply_sweep_test.cc DEPS quern::node LABELS integration TIMEOUT 120)
endif()
if(TARGET quern_node AND TARGET quern_sqlite_state_store)
  quern_cc_test(NAME quern_embedded_restart_test SRCS embedded_restart_test.cc DEPS quern::node quern::sqlite_state_store absl::synchronization
                LABELS integration TIMEOUT 120)
endif()
if(TARGET quern_node AND TARGET quern_control_plane_nats)
  quern_cc_test(NAME quern_start_checks_test SRCS first_choice_test.cc lost_streams_test.cc safe_defaults_test.cc start_checks_test.cc DEPS quern::node quern::control_plane_nats quern::channel_nats
                LABELS integration TIMEOUT 120)
  target_include_directories(quern_start_checks_test PRIVATE ${PROJECT_SOURCE_DIR}/service/node/src)
  quern_cc_test(NAME quern_refused_checks_test SRCS refused_checks_test.cc DEPS quern::node)
  target_include_directories(quern_refused_checks_test PRIVATE ${PROJECT_SOURCE_DIR}/service/node/src)
endif()
if(TARGET quern_node AND QUERN_BUILD_TOML)
  quern_cc_test(
    NAME quern_config_test
    SRCS config/config_test.cc config/environment_test.cc config/values_test.cc ../../examples/config_test.cc
         ${PROJECT_SOURCE_DIR}/service/node/fuzz/config_fuzz.cc
    DEPS quern::node quern::support)
  target_compile_definitions(quern_config_test PRIVATE QUERN_CONFIGURATION_PAGE="${PROJECT_SOURCE_DIR}/docs/reference/configuration.md")
  if(TARGET quern_control_plane_nats)
    target_compile_definitions(quern_config_test PRIVATE QUERN_TEST_WITH_NATS)
  endif()
  target_include_directories(quern_config_test PRIVATE ${PROJECT_SOURCE_DIR}/service/node/src ${PROJECT_SOURCE_DIR}/service/node/fuzz)
endif()
if(TARGET quern_node_testing)
  quern_cc_test(
    NAME quern_failure_rule_test
    SRCS testing/failure_rule_test.cc
    DEPS quern::node_testing)
  quern_cc_test(
    NAME quern_test_cluster_test
    SRCS testing/activation_end_test.cc testing/assembly_test.cc testing/changed_message_test.cc
         testing/failing_consumer_test.cc testing/parking_test.cc testing/home_move_test.cc testing/stateless_test.cc
         testing/named_storm_test.cc testing/node_storm_test.cc testing/outage_test.cc testing/router_test.cc testing/test_cluster_test.cc
         coordination/election_test.cc coordination/lock_faults_test.cc coordination/lock_rules_test.cc
         coordination/lock_storm_test.cc coordination/locks_test.cc
    DEPS quern::node_testing quern::lock_proto
    TIMEOUT 120)
  quern_unit(quern_test_cluster_test failing testing/failing_consumer testing/parking)
  target_include_directories(quern_test_cluster_test PRIVATE ${PROJECT_SOURCE_DIR}/cluster/src)
  quern_cc_test(NAME quern_moves_test SRCS testing/end_by_force_test.cc testing/handed_over_test.cc testing/late_tell_test.cc
                testing/gone_forwarder_test.cc testing/moves_test.cc testing/tell_order_property_test.cc
                DEPS quern::node_testing TIMEOUT 120)
  quern_cc_test(NAME quern_shared_routes_test SRCS testing/shared_routes_test.cc DEPS quern::node_testing TIMEOUT 120)
  quern_cc_test(NAME quern_fitness_test SRCS testing/fitness_test.cc DEPS quern::node_testing TIMEOUT 120)
  quern_cc_test(NAME quern_memory_bound_test SRCS testing/memory_bound_test.cc DEPS quern::node_testing TIMEOUT 120)
  quern_cc_test(NAME quern_slow_store_test SRCS testing/slow_store_test.cc DEPS quern::node_testing TIMEOUT 120)
  quern_cc_test(NAME quern_hot_receiver_test SRCS testing/hot_receiver_test.cc DEPS quern::node_testing TIMEOUT 120)
  quern_cc_test(NAME quern_routes_test SRCS testing/call_order_test.cc testing/foreign_routee_test.cc DEPS quern::node_testing TIMEOUT 120)
  quern_cc_test(NAME quern_accepted_work_test SRCS testing/accepted_work_test.cc testing/endless_tells_test.cc testing/last_handlers_test.cc
                testing/sender_flush_test.cc
                DEPS quern::node_testing TIMEOUT 120)
  quern_cc_test(NAME quern_own_stops_test SRCS testing/moved_work_test.cc testing/own_stops_test.cc DEPS quern::node_testing TIMEOUT 120)
  quern_cc_test(NAME quern_retirement_test SRCS testing/retirement_test.cc DEPS quern::node_testing quern::cluster_proto TIMEOUT 120)
  quern_cc_test(NAME quern_test_databases_test SRCS testing/rows_failover_test.cc testing/upgrade_step_test.cc
                DEPS quern::node_testing quern::cluster_proto TIMEOUT 120)
  quern_cc_test(NAME quern_test_datacenters_test SRCS testing/grain_scopes_test.cc testing/test_datacenters_test.cc DEPS quern::node_testing TIMEOUT 120)
endif()
if(TARGET quern_node_testing)
  quern_cc_test(NAME quern_global_lock_test SRCS coordination/global_lock_test.cc DEPS quern::node_testing TIMEOUT 120)
  quern_cc_test(NAME quern_cluster_erasure_test SRCS testing/erasure_test.cc DEPS quern::node_testing absl::strings TIMEOUT 120)
  quern_cc_test(NAME quern_regions_test SRCS testing/local_reads_test.cc testing/region_storm_test.cc testing/regions_test.cc
                DEPS quern::node_testing TIMEOUT 120)
  quern_cc_test(NAME quern_eager_writes_test SRCS testing/eager_writes_test.cc DEPS quern::node_testing TIMEOUT 120)
  quern_cc_test(NAME quern_crash_ledger_test SRCS crash_ledger_test.cc DEPS quern::node)
  target_include_directories(quern_crash_ledger_test PRIVATE ${PROJECT_SOURCE_DIR}/service/node/src)
  quern_cc_test(NAME quern_standing_work_test SRCS testing/standing_work_test.cc DEPS quern::node_testing TIMEOUT 120)
  quern_cc_test(NAME quern_moving_topics_test SRCS testing/moving_topics_test.cc DEPS quern::node_testing TIMEOUT 120)
  quern_cc_test(NAME quern_global_scope_test SRCS global_scope_test.cc DEPS quern::node quern::runtime_testing LABELS integration TIMEOUT 120)
endif()
