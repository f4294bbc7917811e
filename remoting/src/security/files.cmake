list(APPEND hdrs include/quern/remoting/internal/node_keys.h)
list(APPEND srcs src/security/security.cc)
if(QUERN_BUILD_TLS)
  list(APPEND private_deps quern::support_tls)
  list(APPEND srcs
      src/security/client_hello.cc
      src/security/credentials.cc
      src/security/key_ring.cc
      src/security/node_keys.cc
      src/security/secure_connection.cc
      src/security/secure_transport.cc
      src/security/tls_context.cc
      src/security/trial_handshake.cc
      src/security/tls_session.cc)
else()
  list(APPEND srcs src/security/without_tls.cc)
endif()
