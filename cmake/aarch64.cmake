# A toolchain file: compiles for AArch64 with Debian's cross compiler, and runs tests under qemu-user. tests/aarch64/run.sh
# creates the folder QUERN_SYSROOT.
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR aarch64)
set(CMAKE_CXX_COMPILER aarch64-linux-gnu-g++)

list(APPEND CMAKE_TRY_COMPILE_PLATFORM_VARIABLES QUERN_SYSROOT)
if(NOT EXISTS "${QUERN_SYSROOT}/usr/lib/aarch64-linux-gnu")
  message(FATAL_ERROR "Quern: QUERN_SYSROOT must name a folder with Debian's arm64 libraries, as tests/aarch64/run.sh creates it.")
endif()
set(CMAKE_SYSROOT ${QUERN_SYSROOT})
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
foreach(kind INCLUDE LIBRARY PACKAGE)
  set(CMAKE_FIND_ROOT_PATH_MODE_${kind} ONLY)
endforeach()
set(ENV{PKG_CONFIG_SYSROOT_DIR} ${QUERN_SYSROOT})
set(ENV{PKG_CONFIG_LIBDIR} ${QUERN_SYSROOT}/usr/lib/aarch64-linux-gnu/pkgconfig)

set(CMAKE_CROSSCOMPILING_EMULATOR env QEMU_LD_PREFIX=${QUERN_SYSROOT} ${CMAKE_CURRENT_LIST_DIR}/../tests/aarch64/emulate.sh)
