# The tests may include the private headers of the module.
include_directories(${PROJECT_SOURCE_DIR}/remoting/gossip/src)

foreach(part carrier swim node)
  include(${part}/tests.cmake)
endforeach()
