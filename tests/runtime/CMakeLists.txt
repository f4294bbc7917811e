# quern_runtime_test(NAME n SRCS .. [DEPS ..] ..): like quern_cc_test, with the libraries that all tests of the runtime
# need, and with its private headers.
function(quern_runtime_test)
  cmake_parse_arguments(A "" "NAME" "SRCS;DEPS" ${ARGN})
  quern_cc_test(
    NAME ${A_NAME}
    SRCS ${A_SRCS}
    DEPS quern::runtime quern::runtime_testing quern::support absl::strings absl::synchronization ${A_DEPS}
    ${A_UNPARSED_ARGUMENTS})
  if(TARGET ${A_NAME})
    target_include_directories(${A_NAME} PRIVATE ${PROJECT_SOURCE_DIR}/runtime/src)
  endif()
endfunction()

# Tools for actors besides messages: timers, routers, breakers, limiters, bridges.
quern_runtime_test(
  NAME quern_runtime_tools_test
  SRCS
    bridge_test.cc
    cancelled_tick_test.cc
    circuit_breaker_test.cc
    clock_test.cc
    cron_test.cc
    rate_limiter_test.cc
    router_test.cc
    timer_messages_test.cc
    timers_test.cc
  DEPS absl::time)

quern_runtime_test(
  NAME quern_runtime_asks_test
  SRCS
    ask_async_test.cc
    ask_race_test.cc
    call_chain_test.cc
    cause_test.cc
    conservation_test.cc
    mailbox_kinds_test.cc
    reentrancy_test.cc
    thread_ask_test.cc
    uninterruptible_ask_test.cc)

# Plain structs as messages, also beside protobuf's generated code for the same fields.
quern_runtime_test(
  NAME quern_runtime_codec_test
  SRCS
    declared_changes_test.cc
    derived_codec_test.cc
    layout_test.cc
    library_types_codec_test.cc
    plain_state_test.cc
    ${PROJECT_SOURCE_DIR}/runtime/fuzz/codec_fuzz.cc)
if(TARGET quern_runtime_codec_test)
  target_include_directories(quern_runtime_codec_test PRIVATE ${PROJECT_SOURCE_DIR}/runtime/fuzz)
  target_compile_definitions(quern_runtime_codec_test
                             PRIVATE QUERN_CODEC_CORPUS="${PROJECT_SOURCE_DIR}/runtime/fuzz/corpus")
endif()
if(TARGET quern_runtime_codec_test AND TARGET protobuf::libprotobuf)
  quern_proto_library(NAME codec_test_proto SRCS codec_test.proto required_field.proto INTERNAL)
  target_sources(quern_runtime_codec_test PRIVATE derived_codec_proto_test.cc protobuf_state_test.cc)
  target_link_libraries(quern_runtime_codec_test PRIVATE quern::codec_test_proto)
endif()

quern_runtime_test(
  NAME quern_runtime_grain_test
  SRCS
    acceptance_gate_test.cc
    deactivation_test.cc
    epoch_guard_test.cc
    fiber_sync_test.cc
    grain_host_test.cc
    grain_id_test.cc
    grain_kinds_test.cc
    grain_test.cc
    handler_error_test.cc
    held_saves_test.cc
    idleness_test.cc
    line_writer_test.cc
    logger_test.cc
    memory_state_store_test.cc
    node_lease_test.cc
    state_test.cc
    state_update_test.cc)
if(TARGET quern_sqlite_state_store)
  target_sources(quern_runtime_grain_test PRIVATE sqlite_state_store_test.cc)
  target_link_libraries(quern_runtime_grain_test PRIVATE quern::sqlite_state_store PkgConfig::SQLITE3)
  # The rows of stores, and their export.
  quern_runtime_test(
    NAME quern_runtime_row_store_test
    SRCS row_archive_test.cc sqlite_rows_test.cc
    DEPS quern::sqlite_state_store PkgConfig::SQLITE3)
endif()

# Further features of grains: activation, idleness, listing, filters, stateless workers.
quern_runtime_test(
  NAME quern_runtime_grains_test
  SRCS
    direct_route_test.cc
    grain_activation_test.cc
    grain_deactivation_test.cc
    grain_filter_test.cc
    grain_info_test.cc
    grain_passage_test.cc
    grain_reentrancy_test.cc
    grain_stop_test.cc
    grain_stress_test.cc
    grain_timers_test.cc
    grain_workers_test.cc
    named_actor_test.cc
    hook_mistake_test.cc
    hazard_pointers_test.cc
    state_migration_test.cc)

quern_runtime_test(
  NAME quern_runtime_test
  SRCS
    actor_test.cc
    ask_test.cc
    biased_lock_test.cc
    magazine_test.cc
    mailbox_test.cc
    network_port_test.cc
    points_elsewhere_test.cc
    scheduler_test.cc
    timer_wheel_test.cc)

# The system as a whole: events, dead letters, options and shutdown, metrics, offload, watchdog.
quern_runtime_test(
  NAME quern_runtime_system_test
  SRCS
    crash_reporter_test.cc
    dead_letters_test.cc
    dump_test.cc
    event_stream_test.cc
    tell_batcher_test.cc
    held_worker_test.cc
    mailbox_census_test.cc
    metrics_test.cc
    offload_test.cc
    shutdown_test.cc
    system_metrics_test.cc
    system_test.cc
    watchdog_test.cc)

# Processes that end or fork while a system runs in them. Sanitizers change their exit status: they search for leaks where
# fibers still wait.
if(NOT QUERN_SANITIZE)
  quern_runtime_test(
    NAME quern_runtime_process_test
    SRCS process_end_test.cc
    LABELS integration)
endif()

# Replaces malloc. Sanitizers bring their own, and then no block is pooled.
if(NOT QUERN_SANITIZE)
  quern_runtime_test(
    NAME quern_runtime_allocation_test
    SRCS
      allocation_burst_test.cc
      allocation_count.cc
      allocation_test.cc
      grain_allocation_test.cc
      thread_blocks_test.cc
    SERIAL)
endif()

# The script for gdb, and a program to inspect with it.
if(QUERN_BUILD_TESTS)
  quern_cc_binary(
    NAME quern_gdb_target
    SRCS gdb_target.cc
    DEPS quern::runtime quern::runtime_testing absl::strings absl::synchronization)
  quern_runtime_test(
    NAME quern_runtime_gdb_test
    SRCS gdb_test.cc
    LABELS integration
    TIMEOUT 180)
  target_compile_definitions(
    quern_runtime_gdb_test
    PRIVATE QUERN_GDB_TARGET="$<TARGET_FILE:quern_gdb_target>"
            QUERN_GDB_SCRIPT="${PROJECT_SOURCE_DIR}/runtime/gdb/quern_gdb.py")
  add_dependencies(quern_runtime_gdb_test quern_gdb_target)
endif()

# Actors on the step system, and the test kit itself.
quern_runtime_test(
  NAME quern_runtime_step_test
  SRCS
    fairness_test.cc
    grain_property_test.cc
    kit_test.cc
    probe_test.cc
    property_test.cc
    stealing_test.cc
    step_system_test.cc
  DEPS quern::fibers)
if(TARGET quern_runtime_step_test AND TARGET quern_sqlite_state_store)
  target_sources(quern_runtime_step_test PRIVATE step_store_test.cc)
  target_link_libraries(quern_runtime_step_test PRIVATE quern::sqlite_state_store)
endif()

# How messages are handled: forms of handlers, states, and what a handler may do with a message.
quern_runtime_test(
  NAME quern_runtime_handler_test
  SRCS
    any_actor_test.cc
    become_test.cc
    deferred_test.cc
    forward_test.cc
    function_actor_test.cc
    handler_matrix_test.cc
    headers_test.cc
    message_headers_test.cc
    pipe_to_test.cc
    private_api_test.cc
    stash_test.cc
    stop_token_test.cc)

quern_runtime_test(
  NAME quern_runtime_life_test
  SRCS
    actor_layout_test.cc
    context_test.cc
    death_watch_test.cc
    escalation_test.cc
    eviction_test.cc
    failures_test.cc
    hostile_actor_test.cc
    lifecycle_test.cc
    passivation_test.cc
    ref_test.cc
    restart_budget_test.cc
    restart_test.cc
    state_stack_test.cc
    poison_message_test.cc
    supervision_test.cc
    terminated_test.cc
    unnamed_test.cc
  DEPS absl::flat_hash_set)

quern_runtime_test(
  NAME quern_process_memory_test
  SRCS process_memory_test.cc)

# Behaviour that users of other actor runtimes expect, and mistakes known from there: docs/from/goakt.md.
quern_runtime_test(
  NAME quern_runtime_behaviours_test
  SRCS behaviours_test.cc)

# Refs that leave their process, and actors on other nodes, with a network layer in memory.
quern_runtime_test(
  NAME quern_runtime_remote_test
  SRCS
    ref_codec_test.cc
    remote_actor_test.cc
    remote_router_test.cc
    throwing_callback_test.cc)
