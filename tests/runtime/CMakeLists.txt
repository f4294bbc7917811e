# quern_runtime_test(NAME n SRCS .. [DEPS ..] ..): like quern_cc_test, with the libraries that all tests of the runtime
# need, and with its private headers.
function(quern_runtime_test)
  cmake_parse_arguments(A "" "NAME" "SRCS;DEPS" ${ARGN})
  quern_cc_test(
    NAME ${A_NAME}
    SRCS ${A_SRCS}
    DEPS quern::runtime quern::runtime_testing quern::support absl::strings absl::synchronization ${A_DEPS}
    ${A_UNPARSED_ARGUMENTS})
  target_include_directories(${A_NAME} PRIVATE ${PROJECT_SOURCE_DIR}/runtime/src .)
endfunction()

# Mailboxes, asks and the scheduler, on real threads. CI also runs this program under ThreadSanitizer.
quern_runtime_test(
  NAME quern_runtime_test
  SRCS actor_test.cc ask_async_test.cc ask_race_test.cc ask_test.cc biased_lock_test.cc call_chain_test.cc cause_test.cc
       conservation_test.cc event_fan_out_test.cc magazine_test.cc mailbox_kinds_test.cc mailbox_test.cc network_port_test.cc points_elsewhere_test.cc
       reentrancy_test.cc scheduler_test.cc thread_ask_test.cc timer_wheel_test.cc uninterruptible_ask_test.cc
  DEPS quern::fibers)
quern_test_unit(quern_runtime_test scheduler scheduler/admission_test.cc scheduler/available_cpus_test.cc scheduler/callback_wait_test.cc
                scheduler/cell_list_test.cc scheduler/coarse_clock_test.cc scheduler/crash_reports_test.cc scheduler/dispatcher_test.cc
                scheduler/exception_state_test.cc scheduler/fiber_stack_test.cc scheduler/handoff_slot_test.cc scheduler/idle_stack_test.cc
                scheduler/idle_workers_test.cc scheduler/injection_queue_test.cc scheduler/lock_holder_test.cc scheduler/long_sleep_test.cc
                scheduler/parker_test.cc scheduler/poll_schedule_test.cc scheduler/quiet_signal_test.cc scheduler/ready_fibers_test.cc
                scheduler/run_queue_test.cc scheduler/runner_pool_test.cc scheduler/spin_limit_test.cc scheduler/spinning_waiter_test.cc
                scheduler/stalled_worker_monitor_test.cc scheduler/steal_backoff_test.cc scheduler/stop_limit_test.cc
                scheduler/worker_clock_test.cc scheduler/worker_inbox_test.cc scheduler/worker_waker_test.cc)
# The depths that it tests are those of optimised programs.
set_source_files_properties(scheduler/fiber_stack_test.cc PROPERTIES SKIP_PRECOMPILE_HEADERS ON
                            COMPILE_OPTIONS "-O1;-Wno-array-bounds;-Wno-stringop-overflow")
# The preset switches this check off for its speed, but newer compilers have it on.
if(QUERN_SANITIZE MATCHES "address")
  add_test(NAME asan.frames_outside_the_stack COMMAND quern_runtime_test --gtest_filter=RunnerPool*)
  set_tests_properties(asan.frames_outside_the_stack PROPERTIES LABELS unit ENVIRONMENT ASAN_OPTIONS=detect_stack_use_after_return=1)
endif()

# Actors, their tools, the system as a whole, and the test kit.
quern_runtime_test(
  NAME quern_actor_test
  SRCS actor_layout_test.cc behaviours_test.cc context_test.cc death_watch_test.cc escalation_test.cc eviction_test.cc failures_test.cc
       failure_log_test.cc hostile_actor_test.cc lifecycle_test.cc passivation_test.cc poison_message_test.cc ref_test.cc restart_budget_test.cc restart_test.cc
       state_stack_test.cc supervision_test.cc terminated_test.cc unnamed_test.cc
  DEPS quern::fibers quern::support_process absl::flat_hash_set absl::time)
quern_test_unit(quern_actor_test handlers any_actor_test.cc become_test.cc bridge_test.cc cancelled_tick_test.cc circuit_breaker_test.cc
                clock_test.cc cron_test.cc deferred_test.cc forward_test.cc function_actor_test.cc handler_matrix_test.cc headers_test.cc
                message_headers_test.cc pipe_to_test.cc private_api_test.cc rate_limiter_test.cc ref_codec_test.cc remote_actor_test.cc
                remote_router_test.cc router_test.cc stash_test.cc stop_token_test.cc throwing_callback_test.cc timer_messages_test.cc
                timers_test.cc)
quern_test_unit(quern_actor_test system crash_reporter_test.cc dead_letters_test.cc dump_test.cc event_stream_test.cc held_worker_test.cc
                heap_test.cc mailbox_census_test.cc metrics_test.cc offload_test.cc process_memory_test.cc shutdown_test.cc
                system_metrics_test.cc system_test.cc tell_batcher_test.cc watchdog_test.cc)
target_compile_definitions(quern_actor_test PRIVATE QUERN_HAS_JEMALLOC=$<AND:$<BOOL:${QUERN_HAS_JEMALLOC}>,$<CXX_COMPILER_ID:GNU>>)
quern_test_unit(quern_actor_test steps fairness_test.cc grain_property_test.cc kit_test.cc probe_test.cc property_test.cc stealing_test.cc
                step_system_test.cc)
quern_test_unit(quern_actor_test support log_levels_test.cc tracing_test.cc support/backoff_test.cc support/bytes_test.cc
                support/callback_gate_test.cc support/check_test.cc support/scoped_executor_test.cc support/subprocess_test.cc
                support/url_test.cc ../examples/telemetry_test.cc)

# Grains, their state, and plain structs as messages. CI also runs this program under AddressSanitizer.
quern_runtime_test(
  NAME quern_grain_test
  SRCS acceptance_gate_test.cc deactivation_test.cc epoch_guard_test.cc fiber_sync_test.cc
       flat_table_test.cc grain_host_test.cc grain_id_test.cc
       grain_kinds_test.cc grain_test.cc handler_error_test.cc held_saves_test.cc idleness_test.cc line_writer_test.cc logger_test.cc
       memory_state_store_test.cc node_lease_test.cc state_test.cc state_update_test.cc)
quern_test_unit(quern_grain_test features direct_route_test.cc grain_activation_test.cc grain_deactivation_test.cc grain_filter_test.cc
                grain_info_test.cc grain_passage_test.cc grain_reentrancy_test.cc grain_stop_test.cc grain_stress_test.cc
                grain_timers_test.cc grain_workers_test.cc hazard_pointers_test.cc hook_mistake_test.cc named_actor_test.cc
                state_migration_test.cc)
quern_test_unit(quern_grain_test codec declared_changes_test.cc derived_codec_test.cc layout_test.cc library_types_codec_test.cc
                plain_state_test.cc ../../runtime/fuzz/codec_fuzz.cc)
target_include_directories(quern_grain_test PRIVATE ${PROJECT_SOURCE_DIR}/runtime/fuzz)
target_compile_definitions(quern_grain_test PRIVATE QUERN_CODEC_CORPUS="${PROJECT_SOURCE_DIR}/runtime/fuzz/corpus")

# These replace malloc, or let processes end and fork while a system runs. Sanitizers bring their own malloc, and search for leaks
# where fibers still wait.
if(NOT QUERN_SANITIZE)
  quern_runtime_test(
    NAME quern_runtime_allocation_test
    SRCS allocation_burst_test.cc allocation_count.cc allocation_test.cc grain_allocation_test.cc thread_blocks_test.cc
    SERIAL)
  set_target_properties(quern_runtime_allocation_test PROPERTIES QUERN_NO_JEMALLOC ON)  # the count calls glibc's functions
  set(process_end process_end_test.cc)
endif()
quern_cc_binary(NAME quern_gdb_target SRCS gdb_target.cc DEPS quern::runtime quern::runtime_testing absl::strings absl::synchronization)
quern_runtime_test(NAME quern_runtime_process_test SRCS gdb_test.cc ${process_end} LABELS integration)
target_compile_definitions(quern_runtime_process_test PRIVATE QUERN_GDB_TARGET="$<TARGET_FILE:quern_gdb_target>"
                                                              QUERN_GDB_SCRIPT="${PROJECT_SOURCE_DIR}/runtime/gdb/quern_gdb.py")
add_dependencies(quern_runtime_process_test quern_gdb_target)

if(NOT has_all_parts)
  return()
endif()
quern_proto_library(NAME codec_test_proto SRCS codec_test.proto required_field.proto INTERNAL)
quern_test_unit(quern_grain_test codec derived_codec_proto_test.cc protobuf_state_test.cc)
quern_test_unit(quern_grain_test sqlite row_archive_test.cc sqlite_rows_test.cc sqlite_state_store_test.cc step_store_test.cc)
target_link_libraries(quern_grain_test PRIVATE quern::codec_test_proto quern::sqlite_state_store PkgConfig::SQLITE3)
quern_test_unit(quern_actor_test support support/tls_test.cc)
target_link_libraries(quern_actor_test PRIVATE quern::support_tls)

# The record and its parts on each store, and the providers with real servers. Each test starts its own.
quern_runtime_test(
  NAME quern_providers_test
  SRCS record/crash_test.cc record/erasure_test.cc record/expired_replies_test.cc record/formats_test.cc record/growth_test.cc
       record/map_references_test.cc record/own_part_test.cc record/rules_test.cc record/stored_map_test.cc ../examples/erase_test.cc
       ../examples/stored_map_test.cc
  DEPS quern::node_testing quern::control_plane_nats quern::postgres_state_store quern::local_postgres quern::sqlite_state_store
       quern::fetch PkgConfig::QUERN_PQ PkgConfig::SQLITE3
  LABELS integration)
quern_test_unit(quern_providers_test postgres fetch/provider_error_test.cc fetch/trusted_cas_test.cc postgres/faults_test.cc
                postgres/last_commit_test.cc postgres/loss_gates_test.cc postgres/migrations_test.cc postgres/node_test.cc
                postgres/patch_test.cc postgres/returning_store_test.cc postgres/rows_test.cc postgres/sessions_test.cc
                postgres/store_loss_test.cc postgres/store_test.cc ../cluster/nats/nats_proxy.cc ../examples/postgres_state_store_test.cc)
quern_include_sources(quern_providers_test service/durable service/node runtime/providers/curl)
target_compile_definitions(quern_providers_test PRIVATE ${postgres_template})

quern_cc_binary(NAME quern_fetch_client SRCS fetch/fetch_client.cc DEPS quern::fetch UNOPTIMISED)
add_test(NAME fetch.peers COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/fetch/peers_test.py $<TARGET_FILE:quern_fetch_client>)
set_tests_properties(fetch.peers PROPERTIES LABELS integration TIMEOUT 600)
