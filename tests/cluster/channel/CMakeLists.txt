# The tests may include the private headers of this module, and those of gossip for its simulations.
include_directories(${PROJECT_SOURCE_DIR}/cluster/channel/src ${PROJECT_SOURCE_DIR}/service/durable/src ${PROJECT_SOURCE_DIR}/remoting/gossip/src)

foreach(part local wire topic durable)
  include(${part}/tests.cmake)
endforeach()
