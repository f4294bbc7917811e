# Faults of real clusters on a real nats-server, see README.md. `./dev faults` runs every case. The quick ones are also
# tests.
if(NOT TARGET quern_cluster OR NOT TARGET quern_control_plane_nats)
  return()
endif()

quern_cc_binary(
  NAME quern_faults
  SRCS broker.cc client.cc main.cc member.cc node.cc watches.cc
  DEPS quern::cluster quern::control_plane_nats)
if(TARGET quern_control_plane_etcd)
  target_link_libraries(quern_faults PRIVATE quern::control_plane_etcd)
  target_compile_definitions(quern_faults PRIVATE QUERN_FAULTS_WITH_ETCD)
endif()

quern_cc_binary(NAME quern_store_tool SRCS store_tool.cc DEPS quern::node quern::channel_nats UNOPTIMISED)
quern_cc_binary(NAME quern_whole_node SRCS whole_node.cc DEPS quern::node UNOPTIMISED)
quern_cc_binary(NAME quern_loss_node SRCS loss_node.cc DEPS quern::node UNOPTIMISED)
quern_cc_binary(NAME quern_datacenter_node SRCS datacenter_node.cc DEPS quern::node UNOPTIMISED)
quern_cc_binary(NAME quern_lock_node SRCS lock_node.cc DEPS quern::node UNOPTIMISED)
quern_cc_binary(NAME quern_owner_node SRCS owner_node.cc DEPS quern::node UNOPTIMISED)
if(TARGET quern_local_postgres)
  quern_cc_binary(NAME quern_postgres_pair SRCS postgres_pair.cc DEPS quern::postgres_state_store quern::local_postgres quern::runtime PkgConfig::QUERN_PQ
                  UNOPTIMISED)
endif()

add_test(NAME faults.history COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/history_test.py)
set_tests_properties(faults.history PROPERTIES LABELS unit TIMEOUT 60)

if(TARGET quern_sample_cluster_hello AND TARGET quern_tool)
  add_test(NAME integration.two_machines
           COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/two_machines_test.py
                   $<TARGET_FILE:quern_sample_cluster_hello> $<TARGET_FILE:quern_tool>)
  set_tests_properties(integration.two_machines PROPERTIES LABELS integration TIMEOUT 180 SKIP_RETURN_CODE 77)
endif()

if(TARGET quern_node AND TARGET quern_sqlite_state_store)
  quern_cc_binary(NAME quern_schedule_node SRCS ../service/durable/schedule/node_main.cc DEPS quern::node quern::channel_actors UNOPTIMISED)
  add_test(NAME integration.schedules
           COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/schedules_test.py $<TARGET_FILE:quern_schedule_node>)
  set_tests_properties(integration.schedules PROPERTIES LABELS integration TIMEOUT 300 SKIP_RETURN_CODE 77)
endif()

quern_cc_binary(NAME quern_stopping_node SRCS stopping_node.cc DEPS quern::node UNOPTIMISED)
foreach(case StopTest SystemdTest DeadNodeTest SettingsTest)
  add_test(NAME integration.${case}
           COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/stop_test.py $<TARGET_FILE:quern_stopping_node> ${case})
  set_tests_properties(integration.${case} PROPERTIES LABELS integration TIMEOUT 300)
endforeach()

# The cases that are not listed here take long.
foreach(case broker_restarts handshake_refused wrong_password broker_hangs old_server_is_reported member_killed watches text_that_is_not_utf8
             state_too_large memory_store_on_a_cluster own_stores_on_a_cluster
             member_crashes_again_and_again two_clusters_in_one_bucket
             locks_and_leaders lock_holder_paused datacenter_drained_under_load)
  add_test(NAME faults.${case} COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/main.py
                                       --program $<TARGET_FILE:quern_faults> ${case})
  set_tests_properties(faults.${case} PROPERTIES LABELS integration TIMEOUT 300)
endforeach()
