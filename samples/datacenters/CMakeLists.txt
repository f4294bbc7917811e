if(NOT TARGET quern_node)
  return()
endif()
quern_sample(NAME follow_the_sun SRCS follow_the_sun.cc DEPS quern::node EXPECTED expected/follow_the_sun.txt)
quern_sample(NAME evacuation SRCS evacuation.cc DEPS quern::node EXPECTED expected/evacuation.txt)
# These run until they are stopped. tests/tools/datacenters_test.py starts them with `quern dev`.
quern_sample_program(NAME global_account SRCS global_account.cc DEPS quern::node)
quern_sample_program(NAME payroll SRCS payroll.cc DEPS quern::node)
