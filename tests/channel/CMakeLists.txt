# The tests may include the private headers of this module, and those of gossip for its simulations.
include_directories(${PROJECT_SOURCE_DIR}/channel/src ${PROJECT_SOURCE_DIR}/durable/src ${PROJECT_SOURCE_DIR}/gossip/src)

foreach(part local wire topic durable delivery schedule)
  include(${part}/tests.cmake)
endforeach()
