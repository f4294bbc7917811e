# tests/shop runs these programs. `quern new --service` copies the files of the shop (tools/CMakeLists.txt).
if(NOT TARGET quern_node OR NOT TARGET quern_sqlite_state_store)
  return()
endif()
set(here ${CMAKE_CURRENT_SOURCE_DIR})
add_custom_command(
  OUTPUT page.h
  COMMAND ${CMAKE_COMMAND} -Dinput=${here}/page.html -Doutput=page.h -P ${here}/embed.cmake
  DEPENDS page.html embed.cmake
  VERBATIM)
quern_sample_program(NAME shop SRCS main.cc ${CMAKE_CURRENT_BINARY_DIR}/page.h DEPS quern::node)
target_include_directories(quern_sample_shop PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
quern_sample_program(NAME http_counter SRCS http_counter.cc DEPS quern::node)
if(TARGET quern_node_testing)
  quern_cc_test(NAME quern_sample_shop_test SRCS shop_test.cc DEPS quern::node_testing)
endif()
