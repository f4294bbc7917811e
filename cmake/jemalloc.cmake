# Gives programs that link quern::runtime jemalloc as their malloc (docs/install.md). quernConfig.cmake includes this file, too.
#
# glibc's malloc takes a lock for most blocks that one thread allocates and another frees, as workers do with the strings in messages.
# jemalloc.specs decides for each link. It works only with GCC.

# quern_use_jemalloc(target): unless QUERN_JEMALLOC is off or the library is missing. Sets QUERN_HAS_JEMALLOC.
function(quern_use_jemalloc target)
  set(QUERN_HAS_JEMALLOC OFF PARENT_SCOPE)
  if(DEFINED QUERN_JEMALLOC AND NOT QUERN_JEMALLOC)
    return()
  endif()
  find_library(QUERN_LIB_jemalloc jemalloc)
  mark_as_advanced(QUERN_LIB_jemalloc)
  if(NOT QUERN_LIB_jemalloc)
    message(STATUS "Quern: messages with strings are slower, because jemalloc is not installed (Debian: libjemalloc-dev)")
    return()
  endif()
  get_filename_component(folder "${QUERN_LIB_jemalloc}" DIRECTORY)
  set(wanted "$<AND:$<LINK_LANG_AND_ID:CXX,GNU>,$<NOT:$<BOOL:$<TARGET_PROPERTY:QUERN_NO_JEMALLOC>>>>")
  set(specs "$<${wanted}:-specs=${CMAKE_CURRENT_FUNCTION_LIST_DIR}/jemalloc.specs>")
  get_property(options TARGET ${target} PROPERTY INTERFACE_LINK_OPTIONS)
  if(NOT options MATCHES "jemalloc\\.specs")  # a project may look for the package several times
    set_property(TARGET ${target} APPEND PROPERTY INTERFACE_LINK_OPTIONS "$<BUILD_INTERFACE:${specs}>")
    set_property(TARGET ${target} APPEND PROPERTY INTERFACE_LINK_DIRECTORIES "$<BUILD_INTERFACE:${folder}>")
  endif()
  set(QUERN_HAS_JEMALLOC ON PARENT_SCOPE)
endfunction()
