# Finds the sources that belong to the machine's Boost headers, for builds that compile Boost.Fiber (fibers.cmake).
include_guard(GLOBAL)

set(QUERN_BOOST_SOURCE_DIR "" CACHE PATH "Unpacked sources of the machine's version of Boost, to compile Boost.Fiber from")
option(QUERN_BOOST_DOWNLOAD "Download the distribution's source package of Boost if Boost.Fiber has to be compiled" ON)

# quern_check_boost_sources(folder): stops unless the folder has sources of the same version as the headers
function(quern_check_boost_sources folder)
  file(GLOB headers ${folder}/boost/version.hpp ${folder}/libs/config/include/boost/version.hpp)  # a release, or Boost's git
  if(NOT headers OR NOT EXISTS ${folder}/libs/fiber/src/context.cpp OR NOT EXISTS ${folder}/libs/context/src/fiber.cpp)
    message(FATAL_ERROR "Quern: ${folder} is not the top folder of Boost's sources, which QUERN_BOOST_SOURCE_DIR must name.")
  endif()
  list(GET headers 0 header)
  file(STRINGS ${header} line REGEX "^#define BOOST_LIB_VERSION")
  string(REGEX REPLACE ".*\"([0-9]+)_([0-9]+).*" "\\1.\\2" version "${line}")
  if(NOT version STREQUAL "${Boost_VERSION_MAJOR}.${Boost_VERSION_MINOR}")
    message(FATAL_ERROR "Quern: ${folder} has Boost ${version}, but QUERN_BOOST_SOURCE_DIR must match the headers of ${Boost_VERSION_STRING}.")
  endif()
endfunction()

# quern_boost_source_package(result): the Debian source package that the Boost headers come from, or nothing
function(quern_boost_source_package result)
  set(${result} "" PARENT_SCOPE)
  get_target_property(include Boost::headers INTERFACE_INCLUDE_DIRECTORIES)
  file(REAL_PATH "${include}/boost/version.hpp" header)
  execute_process(COMMAND dpkg-query --search ${header} OUTPUT_VARIABLE owner ERROR_QUIET)
  if(owner MATCHES "^([^ ,]+)[:,] ")
    execute_process(COMMAND dpkg-query --show [[--showformat=${source:Package}]] ${CMAKE_MATCH_1} OUTPUT_VARIABLE package)
    set(${result} ${package} PARENT_SCOPE)
  endif()
endfunction()

# quern_download_boost(folder failure): creates the folder from the source package, or says in `failure` why not. apt checks
# the download against the distribution's signature. Only two libraries are kept.
function(quern_download_boost folder failure)
  if(NOT QUERN_BOOST_DOWNLOAD)
    set(${failure} "QUERN_BOOST_DOWNLOAD is off" PARENT_SCOPE)
    return()
  endif()
  quern_boost_source_package(package)
  if(NOT package)
    set(${failure} "this Boost does not come from apt" PARENT_SCOPE)
    return()
  endif()
  message(STATUS "Quern: downloading the source package ${package}")
  set(work ${folder}-download)
  file(REMOVE_RECURSE ${work})
  execute_process(COMMAND sh ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/private_apt.sh ${work} source source --download-only --only-source ${package}
                  RESULT_VARIABLE code OUTPUT_FILE ${folder}.log ERROR_FILE ${folder}.log)
  file(GLOB archive ${work}/*.orig.tar.*)
  list(FILTER archive EXCLUDE REGEX "\\.asc$")
  if(code EQUAL 0 AND archive)
    file(ARCHIVE_EXTRACT INPUT ${archive} DESTINATION ${work}/unpacked
         PATTERNS */libs/fiber/src/* */libs/context/src/* */boost/version.hpp)
    file(GLOB top ${work}/unpacked/*)
    file(RENAME ${top} ${folder})  # last, so that an interrupted run leaves no incomplete folder
  else()
    set(${failure} "apt could not download ${package} (${folder}.log)" PARENT_SCOPE)
  endif()
  file(REMOVE_RECURSE ${work})
endfunction()

# quern_boost_sources(result advice): the top folder of the sources; or nothing, and in `advice` the end of a sentence
function(quern_boost_sources result advice)
  set(folder ${PROJECT_BINARY_DIR}/boost-${Boost_VERSION_STRING})
  set(why "")
  if(QUERN_BOOST_SOURCE_DIR)
    set(folder ${QUERN_BOOST_SOURCE_DIR})
  elseif(NOT EXISTS ${folder})
    quern_download_boost(${folder} why)
  endif()
  if(why)
    set(folder "")
    set(${advice} "${why}: name the unpacked sources of Boost ${Boost_VERSION_STRING} with -DQUERN_BOOST_SOURCE_DIR=FOLDER" PARENT_SCOPE)
  else()
    quern_check_boost_sources(${folder})
  endif()
  set(${result} "${folder}" PARENT_SCOPE)
endfunction()
