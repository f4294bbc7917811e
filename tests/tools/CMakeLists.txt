# The command line tool: its parts, and the program as a user runs it.
if(NOT TARGET quern_tool)
  return()
endif()
quern_cc_test(
  NAME quern_tools_test
  SRCS certificate_folder_test.cc endpoint_test.cc key_file_test.cc output_test.cc
  DEPS quern::tools quern::tools_commands)

find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME tools.program COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/program_test.py
                                    $<TARGET_FILE:quern_tool>)
set_tests_properties(tools.program PROPERTIES LABELS unit TIMEOUT 120)

# The commands that talk to a cluster (harness.py).
set(python ${Python3_EXECUTABLE} -B)
set(here ${CMAKE_CURRENT_SOURCE_DIR})
set(long PROPERTIES LABELS integration TIMEOUT 600)
add_test(NAME tools.bad_input COMMAND ${python} ${here}/bad_input_test.py $<TARGET_FILE:quern_tool>)
set_tests_properties(tools.bad_input ${long})
if(TARGET quern_control_plane_nats)
  quern_proto_library(NAME zoo_proto SRCS zoo.proto INTERNAL)
  quern_cc_binary(NAME quern_zoo_node SRCS zoo_node.cc DEPS quern::node quern::zoo_proto UNOPTIMISED)
  set(programs $<TARGET_FILE:quern_tool> $<TARGET_FILE:quern_zoo_node>)
  add_test(NAME tools.commands COMMAND ${python} ${here}/commands_test.py ${programs})
  add_test(NAME tools.completion COMMAND ${python} ${here}/completion_test.py ${programs})
  add_test(NAME tools.repairs COMMAND ${python} ${here}/repairs_test.py ${programs})
  set_tests_properties(tools.commands tools.completion tools.repairs ${long})
endif()
if(TARGET quern_control_plane_nats AND TARGET quern_control_plane_etcd AND TARGET quern_postgres_state_store
   AND TARGET quern_sqlite_state_store)
  quern_cc_binary(NAME quern_bank_node SRCS bank_node.cc DEPS quern::node UNOPTIMISED)
  foreach(suite Live Stores Parts Mistakes)
    string(TOLOWER ${suite} name)
    add_test(NAME tools.backup_${name} COMMAND ${python} ${here}/backup_test.py $<TARGET_FILE:quern_tool>
                                               $<TARGET_FILE:quern_bank_node> ${suite}Test)
    set_tests_properties(tools.backup_${name} ${long})
  endforeach()
  foreach(name backup_rows failed_restore state)
    add_test(NAME tools.${name} COMMAND ${python} ${here}/${name}_test.py $<TARGET_FILE:quern_tool> $<TARGET_FILE:quern_bank_node>)
    set_tests_properties(tools.${name} ${long})
  endforeach()
endif()
if($CACHE{QUERN_INSTALL} AND NOT QUERN_SANITIZE)
  add_test(NAME tools.new COMMAND ${python} ${here}/new_test.py $<TARGET_FILE:quern_tool> ${PROJECT_BINARY_DIR})
  set_tests_properties(tools.new ${long})
endif()

# quern dev
quern_cc_test(NAME quern_dev_test SRCS dev_parts_test.cc DEPS quern::tools_dev quern::remoting_testing)
set(flights "$<$<TARGET_EXISTS:quern_sample_flights>:${PROJECT_BINARY_DIR}/samples/flights/flights>")
foreach(suite Network Steering Start End Flights)
  string(TOLOWER ${suite} name)
  add_test(NAME tools.dev_${name} COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/dev_test.py
                                          $<TARGET_FILE:quern_tool> "${flights}" ${suite}Test)
  set_tests_properties(tools.dev_${name} PROPERTIES LABELS integration TIMEOUT 600)
endforeach()
if(TARGET quern_control_plane_nats)
  set(datacenters ${python} ${here}/datacenters_test.py $<TARGET_FILE:quern_tool> ${PROJECT_BINARY_DIR}/samples/datacenters)
  add_test(NAME tools.datacenters COMMAND ${datacenters} OperationTest)
  set_tests_properties(tools.datacenters ${long})
  if(TARGET quern_sample_payroll)
    add_test(NAME samples.datacenters COMMAND ${datacenters} SamplesTest)
    set_tests_properties(samples.datacenters ${long})
  endif()
endif()
