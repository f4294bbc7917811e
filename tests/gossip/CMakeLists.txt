# The tests may include the private headers of the module.
include_directories(${PROJECT_SOURCE_DIR}/gossip/src)

file(GLOB parts CONFIGURE_DEPENDS */tests.cmake)
foreach(part ${parts})
  include(${part})
endforeach()
