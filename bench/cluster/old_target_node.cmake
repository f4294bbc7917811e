# Adds target_node.cc to the build of tests/integration/old_node, for the row "activations of one node".
# That build includes this file if it is configured with -DCMAKE_PROJECT_quern_old_node_INCLUDE=<its absolute path>.

# As the preset "release". The fault cases alone build ffa97f91 with -O0, against which any version would win.
add_compile_options(-O2)

add_executable(quern_old_target_node ${CMAKE_CURRENT_LIST_DIR}/target_node.cc)
target_compile_features(quern_old_target_node PRIVATE cxx_std_20)
target_link_libraries(quern_old_target_node PRIVATE quern::node)
