# tests/samples/shop runs this program. `quern new --service` copies its files, and the page of samples/shop (tools/CMakeLists.txt).
if(NOT TARGET quern_sample_shop OR NOT TARGET quern_fetch)
  return()
endif()
quern_sample_program(NAME market SRCS main.cc DEPS quern::node quern::fetch)
target_include_directories(quern_sample_market PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/../shop)
if(TARGET quern_node_testing)
  quern_cc_test(NAME quern_sample_market_test SRCS shop_test.cc DEPS quern::node_testing quern::fetch)
endif()
