# Every program below this folder runs with QUERN_DCHECK on, and may include private headers that use the support library.
add_library(quern_checks_on OBJECT checks_on.cc old_nats_servers.cc)
target_include_directories(quern_checks_on PRIVATE ${PROJECT_SOURCE_DIR}/runtime/include)
set(QUERN_PROGRAM_DEPS quern_checks_on quern::support)

# Of an inline function's copies the linker keeps the first, and those of tests are not optimised. So the libraries come first, which mold allows.
if(QUERN_MOLD AND QUERN_DEVELOPER)
  string(REPLACE "<OBJECTS> -o <TARGET> <LINK_LIBRARIES>" "-o <TARGET> <LINK_LIBRARIES> <OBJECTS>" CMAKE_CXX_LINK_EXECUTABLE
                 "${CMAKE_CXX_LINK_EXECUTABLE}")
endif()

# The tree mirrors the modules; bench, compile_fail, examples and integration stand beside them.
set(suites runtime/support runtime runtime/scheduler service/admin/telemetry examples samples bench compile_fail package tools/docs)
if(TARGET quern_control_plane_nats)  # some tests of clusters need it, too
  list(APPEND suites remoting tools cluster cluster/nats cluster/etcd cluster/membership datacenter cluster/simulation integration compat service/node service/admin
       runtime/postgres service/http runtime/fetch service/http/keys service/durable/history service/node/releases runtime/record service/admin/metrics python samples/shop service/durable/transactions storm)
endif()
if(TARGET quern_control_plane_nats)
  list(APPEND suites service/admin/dashboard deploy)
endif()
if(TARGET quern_gossip)
  list(APPEND suites remoting/gossip cluster/channel service/durable tools/setup)
endif()
foreach(suite ${suites})
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${suite}/CMakeLists.txt)
    add_subdirectory(${suite})
  endif()
endforeach()
add_subdirectory(${PROJECT_SOURCE_DIR}/tools/lint lint)
