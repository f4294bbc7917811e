# Every program below this folder runs with QUERN_DCHECK on, and may include private headers that use the support library.
add_library(quern_checks_on OBJECT checks_on.cc old_nats_servers.cc)
target_include_directories(quern_checks_on PRIVATE ${PROJECT_SOURCE_DIR}/runtime/include)
set(QUERN_PROGRAM_DEPS quern_checks_on quern::support)

# Of an inline function's copies the linker keeps the first, and those of tests are not optimised. So the libraries come first, which mold allows.
if(QUERN_MOLD AND QUERN_DEVELOPER)
  string(REPLACE "<OBJECTS> -o <TARGET> <LINK_LIBRARIES>" "-o <TARGET> <LINK_LIBRARIES> <OBJECTS>" CMAKE_CXX_LINK_EXECUTABLE
                 "${CMAKE_CXX_LINK_EXECUTABLE}")
endif()

# quern_test_unit(target name source..): adds sources to a unit of a program. Tests of one module share a program, because each link
# and each unit costs seconds. So a type outside an anonymous namespace must be unique in its program; the test tidy.units checks that.
function(quern_test_unit target name)
  target_sources(${target} PRIVATE ${ARGN})
  quern_unit(${target} ${name} ${ARGN})
endfunction()

# The tests on PostgreSQL share one result of initdb.
set(postgres_template QUERN_POSTGRES_TEMPLATE="${CMAKE_CURRENT_BINARY_DIR}/postgres-data")

set(has_all_parts ON)
foreach(part CLUSTER TLS NATS ETCD SQLITE POSTGRES FETCH TOML ZSTD BROTLI GZIP TOOLS)
  if(NOT QUERN_BUILD_${part})
    message(STATUS "Quern: only the runtime is tested, because QUERN_BUILD_${part} is off")
    set(has_all_parts OFF)
  endif()
endforeach()

# The folders mirror the tree. Those of the last line test all modules together.
set(suites runtime examples compile_fail package bench tools/docs)
if(has_all_parts)
  list(APPEND suites remoting remoting/gossip cluster cluster/channel cluster/simulation datacenter
       service/durable service/http service/admin service/node tools tools/setup python deploy
       integration compat properties storm samples samples/shop)
endif()
foreach(suite ${suites})
  add_subdirectory(${suite})
endforeach()
add_subdirectory(${PROJECT_SOURCE_DIR}/tools/lint lint)
