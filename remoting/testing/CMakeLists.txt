# The simulated network of the test kit, and the conformance suite for transports. Users link quern::remoting_testing.
quern_cc_library(
  NAME remoting_testing
  HDRS include/quern/testing/sim_transport.h include/quern/testing/transport_conformance.h
  SRCS src/sim_pipe.cc src/sim_transport.cc src/transport_conformance.cc src/transport_trial.cc
  DEPS quern::remoting quern::runtime_testing)
