# Tools that several modules need, one of each. They know quern::runtime_base and nothing above it, and their headers are not installed.
quern_cc_library(
  NAME support
  PRIVATE COLD
  DEPS quern::runtime_base)
