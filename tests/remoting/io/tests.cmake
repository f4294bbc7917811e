if(NOT QUERN_BUILD_TLS)
  return()
endif()

quern_cc_test(
  NAME quern_remoting_io_test
  SRCS io/acceptor_test.cc io/asio_stream_test.cc io/socket_options_test.cc io/threaded_stream_test.cc
  DEPS quern::remoting quern::support quern::remoting_testing
  LABELS integration)
target_include_directories(quern_remoting_io_test PRIVATE ${PROJECT_SOURCE_DIR}/remoting/src ${PROJECT_SOURCE_DIR}/tests)
if(QUERN_SANITIZE)
  target_compile_definitions(quern_remoting_io_test PRIVATE QUERN_SANITIZED)
else()
  # The count replaces malloc, and sanitizers bring their own.
  target_sources(quern_remoting_io_test PRIVATE io/io_allocation_test.cc ${PROJECT_SOURCE_DIR}/tests/runtime/allocation_count.cc)
endif()
