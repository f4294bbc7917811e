# The promises of commit ffa97f91. They need a build with all parts.
if(NOT (QUERN_BUILD_ETCD AND QUERN_BUILD_SQLITE AND QUERN_BUILD_TOML AND TARGET quern_tool))
  return()
endif()

add_executable(quern_compat_shop shop/main.cc shop/records.cc shop/serve.cc)
target_link_libraries(quern_compat_shop PRIVATE quern_options quern::quern protobuf::libprotobuf)
target_compile_options(quern_compat_shop PRIVATE -O0 -Wno-deprecated-declarations)
quern_compile_in_units(quern_compat_shop)

# quern_compat_cases(script class case..)
function(quern_compat_cases script class)
  foreach(case ${ARGN})
    add_test(NAME compat.${case} COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/${script} ${class}.test_${case})
    set_tests_properties(compat.${case} PROPERTIES LABELS integration TIMEOUT 180 ENVIRONMENT
                         "QUERN_COMPAT_SHOP=$<TARGET_FILE:quern_compat_shop>;QUERN_COMPAT_TOOL=$<TARGET_FILE:quern_tool>")
  endforeach()
endfunction()
quern_compat_cases(stores_test.py StoresTest sqlite export nats etcd)
quern_compat_cases(operation_test.py OperationTest settings admin tool_on_a_cluster tool_alone)
