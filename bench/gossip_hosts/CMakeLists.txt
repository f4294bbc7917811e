if(NOT TARGET quern_gossip OR NOT QUERN_BUILD_TLS)
  return()
endif()
quern_cc_binary(NAME quern_gossip_seal SRCS seal.cc DEPS quern::gossip benchmark::benchmark absl::flat_hash_map)
target_include_directories(quern_gossip_seal PRIVATE ${PROJECT_SOURCE_DIR}/remoting/gossip/src)

if(TARGET quern_node)
  quern_cc_binary(NAME quern_nodes_at_rest SRCS nodes_at_rest.cc DEPS quern::node)
endif()

quern_cc_binary(NAME quern_gossip_member SRCS member.cc DEPS quern::gossip)
find_package(Python3 COMPONENTS Interpreter)
if(QUERN_BUILD_TESTS AND Python3_FOUND)
  add_test(NAME gossip.hosts COMMAND ${Python3_EXECUTABLE} -B ${PROJECT_SOURCE_DIR}/bench/suite/main.py gossip --check
                                     --member $<TARGET_FILE:quern_gossip_member> --out ${CMAKE_CURRENT_BINARY_DIR})
  set_tests_properties(gossip.hosts PROPERTIES LABELS integration TIMEOUT 180 SKIP_RETURN_CODE 77)
endif()
