# The programs that `./dev bench` runs. Their targets and tables are in the driver, suite/.
if(NOT QUERN_BUILD_BENCH)
  return()
endif()
foreach(suite harness workloads soak floor runtime remote shapes gossip channels_local cluster datacenter delivery gossip_hosts channels topics layouts saves admin http service overload memory peers)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${suite}/CMakeLists.txt)
    add_subdirectory(${suite})
  endif()
endforeach()
