# fetch: HTTP and HTTPS from handlers.
quern_cc_library(
  NAME fetch
  HDRS include/quern/fetch.h
  SRCS src/attempt.cc src/connections.cc src/fetch.cc src/lookups.cc src/stream_trace.cc src/transfer.cc
       src/transfer_loop.cc src/trusted_cas.cc
  DEPS quern::runtime
  PRIVATE_DEPS PkgConfig::QUERN_CURL quern::support absl::strings absl::synchronization Threads::Threads
  COLD)
