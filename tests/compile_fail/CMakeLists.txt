# Common mistakes, compiled as a user would: the first error line names the actor or Api and the message.
# Beside each wrong program stand the pieces of that line; a program without them must compile.
if(NOT QUERN_BUILD_TESTS OR NOT TARGET quern_runtime)
  return()
endif()

set(includes $<TARGET_PROPERTY:quern_runtime,INTERFACE_INCLUDE_DIRECTORIES>)
set(compiler ${CMAKE_CXX_COMPILER} -std=c++23 $<TARGET_PROPERTY:quern_options,INTERFACE_COMPILE_OPTIONS> "-I$<JOIN:${includes},$<SEMICOLON>-I>")

# Parsing system.h takes most of the time of each program, so GCC does it once. It reads shared.h.gch in place of shared.h.
set(shared ${CMAKE_CURRENT_BINARY_DIR}/shared.h)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  file(CONFIGURE OUTPUT ${shared} CONTENT "#include \"quern/runtime/system.h\"\n")
  add_test(NAME compile_fail.shared_header COMMAND ${compiler} -x c++-header ${shared} -o ${shared}.gch COMMAND_EXPAND_LISTS)
  set_tests_properties(compile_fail.shared_header PROPERTIES LABELS unit TIMEOUT 300 FIXTURES_SETUP compile_fail_header)
endif()
# The first shows that the headers suffice as a user includes them, and the second defines a macro before them.
set(parse_their_headers right strict_pointing_member)

set(programs
  right
  big_message
  deferred_before_context
  foreign_state
  immovable_message
  malformed_protocol
  message_twice
  message_without_codec
  missing_handler
  private_handler
  private_message
  read_that_writes
  ref_without_codec
  ref_without_kind
  reference_message
  reply_without_codec
  state_deferred_before_context
  state_of_unknown_message
  state_without_codec
  state_without_empty_value
  state_wrong_return
  strict_pointing_member
  throwing_destructor
  two_handlers
  uncopyable_tick
  unknown_tick
  unnamed_message
  view_member
  view_message
  watch_without_handler
  wrong_arguments
  wrong_deferred
  wrong_message
  wrong_return)

foreach(program ${programs})
  set(test ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/compile_fail.py ${CMAKE_CURRENT_SOURCE_DIR}/${program}.cc -- ${compiler})
  if(TEST compile_fail.shared_header AND NOT program IN_LIST parse_their_headers)
    add_test(NAME compile_fail.${program} COMMAND ${test} -include ${shared} -Winvalid-pch COMMAND_EXPAND_LISTS)
    set_tests_properties(compile_fail.${program} PROPERTIES FIXTURES_REQUIRED compile_fail_header)
  else()
    add_test(NAME compile_fail.${program} COMMAND ${test} COMMAND_EXPAND_LISTS)
  endif()
  set_tests_properties(compile_fail.${program} PROPERTIES LABELS unit TIMEOUT 300)
endforeach()
