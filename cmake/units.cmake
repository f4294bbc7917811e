# Unity builds: the sources of a target are compiled in a few large units, so that they share the cost of headers and templates.
#
# A target is one unit unless quern_unit() divides it. A unit should take at most half a minute, because that is the price of changing
# one source. Names in anonymous namespaces must be unique in their unit; the test tidy.units checks that. A source with options or
# definitions of its own, or with SKIP_UNITY_BUILD_INCLUSION, is compiled alone.
#
# CMake's UNITY_BUILD has no options per unit, and writes absolute paths, with which two checkouts cannot share the compiler cache.
include_guard(GLOBAL)

# With newer GCC on x86, -O1 must repeat two machine options that -O2 implies, or it refuses the precompiled headers.
include(CheckCXXCompilerFlag)
check_cxx_compiler_flag(-munroll-only-small-loops QUERN_HAS_SMALL_LOOPS_OPTION)
set(QUERN_O1 -O1)
if(QUERN_HAS_SMALL_LOOPS_OPTION AND CMAKE_BUILD_TYPE STREQUAL "Release" AND NOT QUERN_SANITIZE)
  list(APPEND QUERN_O1 -munroll-only-small-loops -mvzeroupper)
elseif(CMAKE_CXX_FLAGS_RELEASE MATCHES "-Og")
  set(QUERN_O1 -Og)  # as the precompiled headers of the preset asan
endif()

# Code whose own speed matters little: it runs rarely, or waits for a server. -O1 generates it in half the time of -O2.
set(QUERN_COLD_OPTIONS)
if(CMAKE_BUILD_TYPE STREQUAL "Release" AND NOT QUERN_SANITIZE)
  set(QUERN_COLD_OPTIONS ${QUERN_O1})
endif()

# quern_unit(target name [COLD] prefix..): the sources whose paths begin so are a unit, unless an earlier call has taken them.
function(quern_unit target name)
  cmake_parse_arguments(A "COLD" "" "" ${ARGN})
  if(TARGET ${target})
    set_property(TARGET ${target} APPEND PROPERTY QUERN_UNITS ${name})
    set_property(TARGET ${target} APPEND PROPERTY QUERN_UNIT_${name} ${A_UNPARSED_ARGUMENTS})
    set_property(TARGET ${target} PROPERTY QUERN_UNIT_${name}_COLD ${A_COLD})
  endif()
endfunction()

# quern_compile_in_units(target): takes effect at the end of the folder's CMakeLists.txt, when all sources are known.
function(quern_compile_in_units target)
  set_target_properties(${target} PROPERTIES UNITY_BUILD OFF)  # another project may have set CMAKE_UNITY_BUILD
  if(QUERN_UNITY)
    cmake_language(EVAL CODE "cmake_language(DEFER CALL quern_make_units ${target})")
  endif()
endfunction()

function(quern_make_units target)
  get_target_property(sources ${target} SOURCES)
  set(rest)
  foreach(source ${sources})
    get_source_file_property(options ${source} COMPILE_OPTIONS)
    get_source_file_property(definitions ${source} COMPILE_DEFINITIONS)
    get_source_file_property(skip ${source} SKIP_UNITY_BUILD_INCLUSION)
    get_source_file_property(generated ${source} GENERATED)
    if(source MATCHES "\\.cc$" AND NOT (options OR definitions OR skip OR generated))
      list(APPEND rest ${source})
    else()
      quern_sanitize_if_chosen(${source} ${source})
    endif()
  endforeach()
  get_property(names TARGET ${target} PROPERTY QUERN_UNITS)
  foreach(name ${names})
    get_target_property(prefixes ${target} QUERN_UNIT_${name})
    list(JOIN prefixes "|" pattern)
    set(pattern "^(${pattern})")
    set(members ${rest})
    list(FILTER members INCLUDE REGEX "${pattern}")
    list(FILTER rest EXCLUDE REGEX "${pattern}")
    quern_replace_by_unit(${target} ${name} ${members})
  endforeach()
  quern_replace_by_unit(${target} rest ${rest})
endfunction()

# quern_replace_by_unit(target name source..)
function(quern_replace_by_unit target name)
  if(NOT ARGN)
    return()
  endif()
  set(unit ${ARGN})
  if(ARGC GREATER 3)
    set(text)
    foreach(source ${ARGN})
      quern_path_in_checkout(path ${source})
      string(APPEND text "#include \"${path}\"\n")
    endforeach()
    set(unit ${PROJECT_BINARY_DIR}/units/${target}.${name}.cc)
    file(CONFIGURE OUTPUT ${unit} CONTENT "${text}")
    get_target_property(sources ${target} SOURCES)
    list(REMOVE_ITEM sources ${ARGN})
    set_property(TARGET ${target} PROPERTY SOURCES ${sources} ${unit})
    # GCC takes an included source for a header, in which a class must not have members of a local type.
    set_property(SOURCE ${unit} PROPERTY COMPILE_OPTIONS -iquote ${PROJECT_SOURCE_DIR} $<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>)
  endif()
  get_target_property(cold ${target} QUERN_UNIT_${name}_COLD)
  if(cold)
    set_property(SOURCE ${unit} APPEND PROPERTY COMPILE_OPTIONS ${QUERN_COLD_OPTIONS})
  endif()
  quern_sanitize_if_chosen(${unit} ${ARGN})
endfunction()

function(quern_path_in_checkout result source)
  cmake_path(ABSOLUTE_PATH source NORMALIZE)
  cmake_path(RELATIVE_PATH source BASE_DIRECTORY ${PROJECT_SOURCE_DIR})
  set(${result} ${source} PARENT_SCOPE)
endfunction()

# quern_sanitize_if_chosen(unit source..): instruments the unit if QUERN_SANITIZE_SOURCES names one of its sources. All other units are
# compiled as for the release, so the compiler cache has them. Stacks are not checked, because the fibers of such a build do not announce
# their switches. Headers must not learn of the sanitizer: absl::FixedArray would get red zones, and so another layout than in other units.
function(quern_sanitize_if_chosen unit)
  foreach(source ${ARGN})
    quern_path_in_checkout(path ${source})
    if(path IN_LIST QUERN_SANITIZE_SOURCES)
      set_property(SOURCE ${unit} APPEND PROPERTY COMPILE_OPTIONS -O1 -g1 -fsanitize=address,undefined -fno-sanitize-recover=all
                                                  --param=asan-stack=0 -U__SANITIZE_ADDRESS__ -Wno-error ${QUERN_SANITIZER_LIMITS})
      set_property(SOURCE ${unit} PROPERTY SKIP_PRECOMPILE_HEADERS ON)
      return()
    endif()
  endforeach()
endfunction()
