# What a retry may repeat: idempotency keys, nested calls and the effects of handlers, in virtual time.
quern_cc_test(
  NAME quern_keys_test
  SRCS effects_test.cc nested_calls_test.cc required_keys_test.cc retries_test.cc same_request_test.cc
  DEPS quern::node_testing quern::runtime_testing protobuf::libprotobuf)
target_include_directories(quern_keys_test PRIVATE ../../../runtime)
