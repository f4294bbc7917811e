# quern::fibers: Boost.Fiber and Boost.Context, which no user of Quern sees.
#
# The machine's Boost.Fiber is linked, as an archive where possible: its thread-locals are faster there. It is compiled from
# unchanged sources (boost_sources.cmake) only
#   - for ThreadSanitizer, which must see every switch of stacks; Boost has an option for that, on ucontext;
#   - for position-independent libraries that can be installed, unless the machine's archive fits into a shared library. An
#     installation contains its Boost (isolate_boost.cmake), and Debian's archive is for programs only;
#   - if the machine has no Boost.Fiber, or QUERN_BOOST_SOURCE_DIR is set.
#
# Sets QUERN_BOOST_ARCHIVES, which join an installation, and QUERN_INSTALL_OBSTACLE, a sentence if there can be none.
include_guard(GLOBAL)
include(boost_sources)

# Makes the linker take boost::fibers::fiber::detach() from an archive, and with it all of the scheduler.
set(quern_take_fibers -Wl,--undefined=_ZN5boost6fibers5fiber6detachEv)

# quern_boost_file(result library suffix): that library in the folder and variant of Boost::context, or nothing
function(quern_boost_file result library suffix)
  get_target_property(context Boost::context LOCATION)
  string(REGEX REPLACE "boost_context([^/.]*)\\.[^/]*$" "boost_${library}\\1.${suffix}" file ${context})
  if(NOT EXISTS ${file})
    set(file "")
  endif()
  set(${result} "${file}" PARENT_SCOPE)
endfunction()

# quern_archive_fits(result archive): whether the archive can be linked into everything that Quern's libraries can
function(quern_archive_fits result archive)
  if(NOT archive)
    set(fits OFF)
  elseif(NOT CMAKE_POSITION_INDEPENDENT_CODE OR QUERN_STATIC)
    set(fits ON)
  else()
    set(CMAKE_POSITION_INDEPENDENT_CODE OFF)  # else -pie may replace -shared
    set(CMAKE_TRY_COMPILE_TARGET_TYPE EXECUTABLE)
    try_compile(fits SOURCE_FROM_CONTENT empty.cc "// Only the archive is linked.\n" NO_CACHE
                LINK_OPTIONS -shared ${quern_take_fibers} LINK_LIBRARIES ${archive})
  endif()
  set(${result} ${fits} PARENT_SCOPE)
endfunction()

# quern_compile_fibers(folder): adds the parts of Boost.Fiber that Quern uses, as one unit
function(quern_compile_fibers folder)
  message(STATUS "Quern: Boost.Fiber is compiled from ${folder}")
  foreach(name algo/algorithm algo/round_robin context fiber properties scheduler waker)
    target_sources(quern_fibers PRIVATE ${folder}/libs/fiber/src/${name}.cpp)
  endforeach()
  set_target_properties(quern_fibers PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE BATCH UNITY_BUILD_BATCH_SIZE 0)
  target_compile_features(quern_fibers PRIVATE cxx_std_23)
  target_compile_definitions(quern_fibers PRIVATE BOOST_CONTEXT_SOURCE BOOST_FIBERS_SOURCE)
  target_compile_options(quern_fibers PRIVATE -w ${QUERN_LIBRARY_OPTIONS})
  if(QUERN_SANITIZE MATCHES "thread")
    target_sources(quern_fibers PRIVATE ${folder}/libs/context/src/fiber.cpp)
    target_compile_definitions(quern_fibers PUBLIC BOOST_USE_UCONTEXT BOOST_USE_TSAN)
    target_compile_options(quern_fibers PRIVATE -fsanitize=${QUERN_SANITIZE} -fno-omit-frame-pointer)
    target_compile_options(quern_fibers INTERFACE -Wno-tsan)  # Boost's headers have a fence: tests/tsan.supp
  endif()
endfunction()

# quern_compile_context(folder): adds Boost.Context, for a machine that has it only as a shared library
function(quern_compile_context folder)
  set(abi_x86_64 x86_64_sysv)
  set(abi_aarch64 arm64_aapcs)
  set(src ${folder}/libs/context/src)
  file(GLOB assembler ${src}/asm/*_${abi_${CMAKE_SYSTEM_PROCESSOR}}_elf_gas.S)
  if(NOT assembler)
    message(FATAL_ERROR "Quern: on ${CMAKE_SYSTEM_PROCESSOR}, Boost.Context must be installed as a static library.")
  endif()
  file(GLOB sources ${src}/posix/stack_traits.cpp ${src}/fcontext.cpp)  # older versions lack the second
  target_sources(quern_fibers PRIVATE ${assembler} ${sources})
  set_source_files_properties(${sources} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
  # The C++ compiler assembles them, so that a project around Quern need not enable another language.
  set_source_files_properties(${assembler} PROPERTIES LANGUAGE CXX COMPILE_OPTIONS "-x;assembler-with-cpp")
endfunction()

# quern_link_fibers(archive shared fits): links the machine's library; one of the two files may be missing
function(quern_link_fibers archive shared fits)
  if(fits OR NOT shared)
    set(library ${archive})
  elseif(NOT archive)
    set(library ${shared})
  else()
    # Decided for each target that links Quern. A program whose shared libraries use Quern, too, must replace all of their
    # Boost.Fiber and not a part of it, or a thread would have two schedulers.
    set(is_program $<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>)
    set(library $<IF:${is_program},${archive},${shared}>)
    target_link_options(quern_fibers INTERFACE $<BUILD_INTERFACE:$<${is_program}:${quern_take_fibers}>>)
  endif()
  target_link_libraries(quern_fibers INTERFACE $<BUILD_INTERFACE:${library}>)
endfunction()

file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/fibers.cc CONTENT "// The archives of Boost join this one.\n")
add_library(quern_fibers STATIC ${PROJECT_BINARY_DIR}/fibers.cc)
add_library(quern::fibers ALIAS quern_fibers)

block(PROPAGATE QUERN_BOOST_ARCHIVES QUERN_INSTALL_OBSTACLE)
  quern_boost_file(context_archive context a)
  quern_boost_file(archive fiber a)
  quern_boost_file(shared fiber so)
  quern_archive_fits(fits "${archive}")
  string(REGEX MATCH "thread" thread_sanitizer "${QUERN_SANITIZE}")

  set(sources "")
  if(QUERN_BOOST_SOURCE_DIR OR thread_sanitizer OR NOT (archive OR shared) OR (QUERN_INSTALL AND NOT fits))
    quern_boost_sources(sources advice)
  endif()

  set(QUERN_BOOST_ARCHIVES ${context_archive})
  set(QUERN_INSTALL_OBSTACLE "")
  if(sources)
    quern_compile_fibers(${sources})
  elseif(thread_sanitizer)
    message(FATAL_ERROR "Quern: ThreadSanitizer needs Boost.Fiber compiled for it, and ${advice}.")
  elseif(NOT (archive OR shared))
    message(FATAL_ERROR "Quern: Boost.Fiber is missing, and ${advice}, or install it "
                        "(Debian: libboost-fiber${Boost_VERSION_MAJOR}.${Boost_VERSION_MINOR}-dev).")
  else()
    quern_link_fibers("${archive}" "${shared}" ${fits})
    list(APPEND QUERN_BOOST_ARCHIVES ${archive})
    if(QUERN_INSTALL AND NOT fits)
      set(QUERN_INSTALL_OBSTACLE "Quern: this build cannot be installed, because that needs Boost.Fiber compiled anew, and ${advice}.")
      message(NOTICE "${QUERN_INSTALL_OBSTACLE}")
      install(CODE "message(FATAL_ERROR [[${QUERN_INSTALL_OBSTACLE}]])")
    endif()
  endif()

  if(sources AND NOT context_archive)
    quern_compile_context(${sources})
  else()
    target_link_libraries(quern_fibers PUBLIC $<BUILD_INTERFACE:Boost::context>)
  endif()
endblock()

target_link_libraries(quern_fibers PUBLIC $<BUILD_INTERFACE:Boost::headers> Threads::Threads)
quern_install(fibers DEPS Threads::Threads)
