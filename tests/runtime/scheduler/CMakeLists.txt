# Stacks of handlers, and workers with very many waiting handlers.
quern_runtime_test(
  NAME quern_runtime_scheduler_test
  SRCS
    admission_test.cc
    available_cpus_test.cc
    crash_reports_test.cc
    dispatcher_test.cc
    exception_state_test.cc
    fiber_stack_test.cc
    idle_stack_test.cc
    lock_holder_test.cc
    long_sleep_test.cc
    stop_limit_test.cc)
# The depths that it tests are those of optimised programs.
set_source_files_properties(fiber_stack_test.cc PROPERTIES SKIP_PRECOMPILE_HEADERS ON
                            COMPILE_OPTIONS "-O1;-Wno-array-bounds;-Wno-stringop-overflow")
if(TARGET quern_runtime_scheduler_test)
  target_include_directories(quern_runtime_scheduler_test PRIVATE ${PROJECT_SOURCE_DIR}/tests/runtime)
endif()

# The parts of a worker and of its scheduler, one by one.
quern_runtime_test(
  NAME quern_runtime_worker_test
  SRCS
    callback_wait_test.cc
    cell_list_test.cc
    coarse_clock_test.cc
    handoff_slot_test.cc
    idle_workers_test.cc
    injection_queue_test.cc
    parker_test.cc
    poll_schedule_test.cc
    quiet_signal_test.cc
    ready_fibers_test.cc
    run_queue_test.cc
    runner_pool_test.cc
    spin_limit_test.cc
    stalled_worker_monitor_test.cc
    steal_backoff_test.cc
    worker_clock_test.cc
    worker_inbox_test.cc
    worker_waker_test.cc
  DEPS quern::fibers)
if(TARGET quern_runtime_worker_test)
  target_include_directories(quern_runtime_worker_test PRIVATE ${PROJECT_SOURCE_DIR}/tests/runtime)
endif()

# The preset switches this check off for its speed, but newer compilers have it on.
if(TARGET quern_runtime_worker_test AND QUERN_SANITIZE MATCHES "address")
  add_test(NAME asan.frames_outside_the_stack COMMAND quern_runtime_worker_test --gtest_filter=RunnerPool*)
  set_tests_properties(asan.frames_outside_the_stack PROPERTIES LABELS unit ENVIRONMENT ASAN_OPTIONS=detect_stack_use_after_return=1)
endif()
