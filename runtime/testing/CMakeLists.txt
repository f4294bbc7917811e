# The test kit for users. They link quern::runtime_testing, and GoogleTest for the headers that report to it.
quern_cc_library(
  NAME runtime_testing
  HDRS
    include/quern/testing/event_probe.h
    include/quern/testing/fake_clock.h
    include/quern/testing/internal/probe_log.h
    include/quern/testing/internal/row_store_cases.h
    include/quern/testing/internal/store_loss_cases.h
    include/quern/testing/internal/test_failure.h
    include/quern/testing/mailbox_matchers.h
    include/quern/testing/probe.h
    include/quern/testing/state_store_conformance.h
    include/quern/testing/status_matchers.h
    include/quern/testing/step_system.h
    include/quern/testing/virtual_time.h
  SRCS src/fake_clock.cc src/mailbox_matchers.cc src/probe_log.cc src/step_system.cc src/store_loss_cases.cc src/virtual_time.cc
  DEPS quern::runtime quern::runtime_base absl::synchronization
  PRIVATE_DEPS quern::fibers quern::support absl::strings absl::time)
# The headers report to GoogleTest: the one that the program uses, fetched or installed.
target_link_libraries(quern_runtime_testing PUBLIC $<TARGET_NAME_IF_EXISTS:GTest::gmock>)
# The step system uses private headers of the scheduler.
target_include_directories(quern_runtime_testing PRIVATE ${PROJECT_SOURCE_DIR}/runtime/src)
