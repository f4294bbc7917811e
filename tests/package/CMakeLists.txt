# Installs the libraries of this build and uses them in another project. `./dev package` tests the other ways to use
# them.
if(QUERN_SANITIZE OR NOT $CACHE{QUERN_INSTALL} OR QUERN_INSTALL_OBSTACLE)
  return()
endif()
find_package(Python3 REQUIRED COMPONENTS Interpreter)
set(ways installed allocator)
if(TARGET quern_gossip)
  list(APPEND ways gossip channel)
endif()
add_test(NAME package.installed COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/main.py ${ways} --quern
                                        ${PROJECT_BINARY_DIR})
add_test(NAME package.boost COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/main.py boost)
set_tests_properties(package.installed package.boost PROPERTIES LABELS integration TIMEOUT 1200)
