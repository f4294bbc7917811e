# Membership and grain directory, separately, in virtual time.
quern_cc_test(
  NAME quern_cluster_test
  SRCS
    activation_order_test.cc
    eviction_test.cc
    failed_activation_test.cc
    forwarders_test.cc
    grain_directory_test.cc
    grain_state_record_test.cc
    lease_renewal_test.cc
    local_activations_test.cc
    location_cache_test.cc
    membership_test.cc
    partition_map_test.cc
    past_activations_test.cc
    placement_test.cc
    vertex_cover_test.cc
    view_test.cc
  DEPS quern::cluster_protocol quern::control_plane_embedded quern::cluster_proto quern::runtime_testing)
target_include_directories(quern_cluster_test PRIVATE ${PROJECT_SOURCE_DIR}/cluster/src)
quern_cc_test(NAME quern_search_gate_test SRCS search_gate_test.cc DEPS quern::runtime_testing)
target_include_directories(quern_search_gate_test PRIVATE ${PROJECT_SOURCE_DIR}/cluster/src)

quern_cc_test(
  NAME quern_control_plane_test
  SRCS
    control_plane_state_store_fault_test.cc
    control_plane_state_store_test.cc
    embedded_control_plane_test.cc
    keys_test.cc
    read_window_test.cc
    linearizability_test.cc
    scoped_control_plane_test.cc
    state_eraser_test.cc
    creation_tally_test.cc
    roll_call_test.cc
    store_guard_test.cc
    store_incarnation_test.cc
    stored_text_test.cc
    unknown_write_test.cc
    wake_event_test.cc
    ../examples/control_plane_kit_test.cc
  DEPS quern::control_plane_embedded quern::control_plane_testing quern::cluster_proto quern::runtime_testing)
if(TARGET quern_sqlite_state_store)
  target_sources(quern_control_plane_test PRIVATE state_transfer_test.cc)
  target_link_libraries(quern_control_plane_test PRIVATE quern::sqlite_state_store PkgConfig::SQLITE3)
endif()

# These tests run a real nats-server: the one in PATH, or the program named by QUERN_NATS_SERVER.
quern_cc_test(
  NAME quern_nats_test
  SRCS
    data_folder_test.cc
    jetstream_wire_test.cc
    leader_placement_test.cc
    local_nats_server_test.cc
    nats_conformance_test.cc
    nats_control_plane_test.cc
    nats_load_test.cc
    nats_server_fault_test.cc
    nats_server_test.cc
  DEPS quern::control_plane_nats quern::control_plane_testing quern::cluster_proto quern::runtime_testing quern::support_process
  LABELS integration
  TIMEOUT 120)
target_include_directories(quern_nats_test PRIVATE ${PROJECT_SOURCE_DIR}/cluster/providers/nats/src)
quern_cc_binary(NAME quern_nats_server_holder SRCS nats_server_holder.cc DEPS quern::control_plane_nats UNOPTIMISED)
target_compile_definitions(quern_nats_test
                           PRIVATE QUERN_NATS_SERVER_HOLDER="$<TARGET_FILE:quern_nats_server_holder>")
add_dependencies(quern_nats_test quern_nats_server_holder)

# Complete nodes in one process, connected by real sockets.
if(TARGET quern_cluster)
  quern_cc_test(
    NAME quern_node_test
    SRCS
      absences_test.cc
      actor_address_test.cc
      actor_spawner_test.cc
      actor_watch_test.cc
      actor_wire_test.cc
      ask_many_test.cc
      client_rules_test.cc
      client_test.cc
      contacts_test.cc
      eager_grains_test.cc
      exit_lock_test.cc
      grain_caller_test.cc
      kinds_of_others_test.cc
      member_list_test.cc
      named_actors_test.cc
      node_activation_test.cc
      node_address_test.cc
      node_context_test.cc
      node_failure_test.cc
      node_fence_test.cc
      node_leaving_test.cc
      node_passage_test.cc
      node_security_test.cc
      node_test.cc
      not_activated_test.cc
      process_identity_test.cc
      remote_actors_test.cc
      run_and_wait_test.cc
      view_publisher_test.cc
      ${PROJECT_SOURCE_DIR}/cluster/fuzz/actor_message_fuzz.cc
    DEPS quern::cluster quern::cluster_proto quern::control_plane_embedded quern::runtime_testing quern::support
    LABELS integration
    TIMEOUT 120)
  target_include_directories(quern_node_test PRIVATE ${PROJECT_SOURCE_DIR}/cluster/src ${PROJECT_SOURCE_DIR}/cluster/fuzz)
  quern_cc_test(NAME quern_parallel_activation_test SRCS parallel_activation_test.cc
                DEPS quern::cluster quern::cluster_proto quern::control_plane_embedded quern::support LABELS integration TIMEOUT 120)
  target_include_directories(quern_parallel_activation_test PRIVATE ${PROJECT_SOURCE_DIR}/cluster/src)
endif()
quern_unit(quern_node_test nodes node_)
if(TARGET quern_cluster)
  add_subdirectory(lanes)
endif()
