# The program of the nodes in the browser test. `./dev dashboard` runs that test, because it needs Node and Chromium.
if(TARGET quern_node)
  quern_cc_binary(NAME quern_shop_node SRCS shop_node.cc DEPS quern::node UNOPTIMISED)
endif()
