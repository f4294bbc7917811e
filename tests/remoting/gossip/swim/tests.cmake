quern_cc_test(
  NAME quern_gossip_swim_test
  SRCS
    swim/broadcaster_test.cc
    swim/departure_test.cc
    swim/membership_test.cc
    swim/values_test.cc
    swim/view_test.cc
    ${PROJECT_SOURCE_DIR}/remoting/gossip/fuzz/membership_fuzz.cc
    ${PROJECT_SOURCE_DIR}/tests/examples/gossip_values_test.cc
  DEPS quern::gossip_testing quern::gossip_proto)
target_include_directories(quern_gossip_swim_test PRIVATE ${PROJECT_SOURCE_DIR}/remoting/gossip/fuzz)
set_source_files_properties(swim/view_test.cc PROPERTIES COMPILE_OPTIONS
                            -DQUERN_CORPUS="${PROJECT_SOURCE_DIR}/remoting/gossip/fuzz/corpus")
