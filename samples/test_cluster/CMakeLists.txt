# The sample is itself a test: CounterTest.
if(TARGET quern_node_testing)
  quern_cc_test(NAME quern_sample_test_cluster SRCS test_cluster.cc DEPS quern::node_testing)
endif()
if(TARGET quern_sample_test_cluster)
  set_target_properties(quern_sample_test_cluster PROPERTIES OUTPUT_NAME test_cluster)
endif()
