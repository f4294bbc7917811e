# How this project is compiled, alone or inside another one. Of these settings, only QUERN_STACK_PROBES reaches the other one.
include_guard(GLOBAL)

set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # Quern has none, and the scan would read each source once more
set(CMAKE_EXPORT_COMPILE_COMMANDS ${PROJECT_IS_TOP_LEVEL})
set(CMAKE_VERIFY_INTERFACE_HEADER_SETS ${PROJECT_IS_TOP_LEVEL})
set(QUERN_IS_PART ON)
if(PROJECT_IS_TOP_LEVEL)
  set(QUERN_IS_PART OFF)
endif()

# The presets set these two; a folder of theirs may be older than the settings.
set(preset_folder OFF)
file(RELATIVE_PATH relative_binary_dir "${PROJECT_SOURCE_DIR}" "${PROJECT_BINARY_DIR}")
if(PROJECT_IS_TOP_LEVEL AND relative_binary_dir MATCHES "^build/(release|debug|asan|tsan|fuzz)$")
  set(preset_folder ON)
endif()
option(QUERN_DEVELOPER "For work on Quern itself: its warnings, the compiler cache, mold" ${preset_folder})
option(QUERN_WERROR "Warnings are errors, for contributors and CI" OFF)
set(QUERN_DCHECKS OFF)
if(QUERN_DEVELOPER OR QUERN_SANITIZE OR CMAKE_BUILD_TYPE STREQUAL "Debug")
  set(QUERN_DCHECKS ON)  # QUERN_DCHECK has code (quern/runtime/check.h)
endif()
if(NOT DEFINED CMAKE_POSITION_INDEPENDENT_CODE)
  if(preset_folder)
    set(CMAKE_POSITION_INDEPENDENT_CODE OFF CACHE BOOL "Libraries that can become part of a shared library")
  else()
    set(CMAKE_POSITION_INDEPENDENT_CODE ON)  # a program's own shared library may link Quern
  endif()
endif()

# The one option that programs get from quern::runtime and from the files for pkg-config.
set(QUERN_STACK_PROBES -fstack-clash-protection)

# What every library of ours is compiled with on top.
set(QUERN_LIBRARY_OPTIONS)
if(CMAKE_POSITION_INDEPENDENT_CODE)
  list(APPEND QUERN_LIBRARY_OPTIONS -fno-semantic-interposition)  # else no function of ours may be inlined in another one
endif()
get_property(has_configurations GLOBAL PROPERTY GENERATOR_IS_MULTI_CONFIG)
if(NOT CMAKE_BUILD_TYPE AND NOT has_configurations)
  if(PROJECT_IS_TOP_LEVEL)
    set(CMAKE_BUILD_TYPE Release CACHE STRING "Debug, Release, RelWithDebInfo or MinSizeRel" FORCE)
  else()
    message(STATUS "Quern: CMAKE_BUILD_TYPE is not set. Quern is optimised all the same; your program is with -DCMAKE_BUILD_TYPE=Release")
    list(APPEND QUERN_LIBRARY_OPTIONS -O2)
  endif()
endif()

if(QUERN_DEVELOPER)
  find_program(QUERN_CCACHE ccache)
  if(QUERN_CCACHE)
    set(CMAKE_CXX_COMPILER_LAUNCHER ${QUERN_CCACHE})
  else()
    # A cache that is installed later would change every command, and all would be compiled again.
    set_property(CACHE QUERN_CCACHE PROPERTY VALUE OFF)
  endif()
endif()
