# Common mistakes, compiled as a user would: the first error line names the actor or Api and the message, and the whole
# output stays short. Beside each wrong program stand the pieces of that line; a program without them must compile.
if(NOT QUERN_BUILD_TESTS OR NOT TARGET quern_runtime)
  return()
endif()

set(lines_max 0)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 13)
  set(lines_max 12)  # what g++ 12 needs; others are held to the first line alone
endif()
# An assertion in a Protocol is reported where it stands, which costs three more lines, and a Ref in a State five others.
set(lines_of_protocols 0)
set(lines_of_refs 0)
if(lines_max)
  set(lines_of_protocols 15)
  set(lines_of_refs 20)
endif()
set(malformed malformed_protocol message_twice reference_message)
set(includes $<TARGET_PROPERTY:quern_runtime,INTERFACE_INCLUDE_DIRECTORIES>)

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
  set(lines ${lines_max})
  if(program IN_LIST malformed)
    set(lines ${lines_of_protocols})
  elseif(program STREQUAL "ref_without_codec")
    set(lines ${lines_of_refs})
  endif()
  add_test(
    NAME compile_fail.${program}
    COMMAND
      ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/compile_fail.py --lines-max ${lines}
      ${CMAKE_CURRENT_SOURCE_DIR}/${program}.cc -- ${CMAKE_CXX_COMPILER} -std=c++23
      $<TARGET_PROPERTY:quern_options,INTERFACE_COMPILE_OPTIONS> "-I$<JOIN:${includes},;-I>"
    COMMAND_EXPAND_LISTS)
  set_tests_properties(compile_fail.${program} PROPERTIES LABELS unit TIMEOUT 300)
endforeach()
