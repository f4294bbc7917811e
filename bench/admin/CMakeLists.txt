# What the admin port costs; measure_costs.py runs this program and the node of tests/service/admin.
if(TARGET quern_node)
  quern_cc_binary(NAME quern_admin_tells SRCS tells.cc DEPS quern::node)
endif()
