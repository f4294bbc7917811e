# What the admin port and the HTTP port of a service share.
if(QUERN_BUILD_TLS)
  set(tls_source src/http/tls_stream.cc)
  set(tls_deps quern::support_tls OpenSSL::Crypto OpenSSL::SSL)
else()
  set(tls_source src/http/without_tls.cc)
endif()

# json: messages and states to and from JSON.
quern_cc_library(
  NAME json
  HDRS
    include/quern/admin/http_limits.h
    include/quern/json.h
  SRCS
    src/base/text.cc
    src/json/decoded_size.cc
    src/json/json_tree.cc
    src/json/message_json.cc
    src/json/plain_json.cc
    src/json/required_fields.cc
    src/json/schema_descriptors.cc
    src/json/struct_reader.cc
    src/json/text_fields.cc
    src/json/typed_body.cc
    src/json/typed_values.cc
  DEPS quern::runtime
  PRIVATE_DEPS quern::support absl::str_format absl::strings absl::synchronization absl::time Boost::headers protobuf::libprotobuf)
quern_unit(quern_json descriptors COLD src/json/decoded_size src/json/message_json src/json/required_fields src/json/schema_descriptors src/json/text_fields src/json/typed_body)
quern_unit(quern_json parser src/json/json_tree)

# http_server: the server under both ports.
quern_cc_library(
  NAME http_server PRIVATE
  SRCS
    src/base/budget.cc
    src/base/thread_pool.cc
    src/http/connection_set.cc
    src/http/http_connection.cc
    src/http/http_rules.cc
    src/http/http_server.cc
    src/http/listener.cc
    src/http/output_queue.cc
    src/http/proxies.cc
    src/http/request_parser.cc
    ${tls_source}
  DEPS quern::runtime
  PRIVATE_DEPS quern::json quern::remoting quern::support absl::hash absl::strings absl::synchronization absl::time Boost::headers
               Threads::Threads ${tls_deps})

if(QUERN_BUILD_FUZZ)
  # The fuzzer needs coverage information from the code that it tests.
  target_compile_options(quern_json PRIVATE -fsanitize=fuzzer-no-link)
  target_compile_options(quern_http_server PRIVATE -fsanitize=fuzzer-no-link)
endif()
