# The storm over a whole service (docs/internals/testing.md). `quern_storm_run` runs, traces and shrinks any seeds.
# `quern_storm_node` is the same service in a real process.
if(NOT TARGET quern_node_testing)
  return()
endif()

# Nearly all time passes in the libraries, so optimising these sources would not pay.
add_library(quern_storm OBJECT
  account.cc actor_routes.cc call_routes.cc choose_plan.cc delivery_routes.cc exposure.cc job_routes.cc ledger.cc ledger_file.cc oracles.cc
  plan.cc promises.cc route.cc seat.cc service.cc shrink.cc site.cc storm.cc verdict.cc workflow_route.cc)
target_link_libraries(quern_storm PUBLIC quern::node_testing GTest::gmock GTest::gtest PRIVATE quern_options)
target_compile_options(quern_storm PRIVATE -O0)
quern_share_headers(quern_storm test)
quern_compile_in_units(quern_storm)
quern_unit(quern_storm model choose_plan exposure ledger ledger_file oracles plan promises shrink verdict)
quern_unit(quern_storm script route seat service storm)

quern_cc_binary(NAME quern_storm_run SRCS run.cc DEPS quern_storm UNOPTIMISED)
quern_cc_binary(NAME quern_storm_node SRCS node.cc DEPS quern_storm UNOPTIMISED)
quern_cc_test(
  NAME quern_storm_test
  SRCS found_faults_test.cc oracles_test.cc service_storm_test.cc
  DEPS quern_storm
  TIMEOUT 600)
