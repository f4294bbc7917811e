#!/bin/bash
# Builds the runtime's tests for AArch64 and runs them under qemu-user, on Debian.
#
#   tests/aarch64/run.sh [--configure | OPTION OF CTEST..]
#
# Debian's arm64 libraries are unpacked into build/aarch64/sysroot, which needs no root. qemu keeps the memory ordering of the
# machine, so these tests do not find a missing barrier.
set -euo pipefail

cd "$(dirname "$0")/../.."
build=$PWD/build/aarch64

fail() {
  echo "$1" >&2
  exit 1
}

create_sysroot() {
  local work=$build/download boost package
  boost=$(sed -n 's/^#define BOOST_LIB_VERSION "\([0-9]*\)_\([0-9]*\).*/\1.\2/p' /usr/include/boost/version.hpp) ||
    fail "The tests for AArch64 use the machine's version of Boost, and none is installed."
  echo "unpacking Debian's arm64 libraries into $build/sysroot"
  rm -rf "$work"
  mkdir -p "$work/root/usr/lib"
  ln -s usr/lib "$work/root/lib"
  cmake/private_apt.sh "$work" arm64 install --download-only --yes --no-install-recommends "libboost-fiber$boost-dev" \
    libabsl-dev libxxhash-dev libsqlite3-dev libzstd-dev libgtest-dev libgmock-dev nlohmann-json3-dev > "$build/download.log" 2>&1 ||
    fail "apt could not download the arm64 packages: see $build/download.log."
  for package in "$work"/archives/*.deb; do
    dpkg-deb --fsys-tarfile "$package" | tar -x --keep-directory-symlink -C "$work/root"
  done
  mv "$work/root" "$build/sysroot"
  rm -rf "$work"
}

hash aarch64-linux-gnu-g++ qemu-aarch64 2> /dev/null ||
  fail "The tests for AArch64 need the packages g++-aarch64-linux-gnu and qemu-user."
[ -d "$build/sysroot" ] || create_sysroot
cmake --preset aarch64
[ "${1:-}" != --configure ] || exit 0

cmake --build "$build" --parallel "$(nproc)" --target tests/runtime/all
cannot_run=(
  GdbTest                                         # the machine's gdb cannot read an emulated process
  AWaitFailsWithAReasonIfThereIsNoFiber           # qemu ignores a limit on the address space
  ASeedIsFoundWithoutGetrandom                    # qemu refuses seccomp
  AForkedChildCanStartASystemOfItsOwn             # qemu 7.2 fails an assertion at a new thread after a fork
  ACrashKeepsItsSignalIfStderrTakesNothing        # qemu writes its own report of the crash to the full stderr
  ASignalDoesNotMakeTheReportWaitForAFullStderr   # the same
  ReportsTheActorTheMessageAndTheStack            # absl::Symbolize() finds no name there, even in a program without Quern
  AReportOfAWaitForAFutureGivesAdvice             # the same
  TheWatchdogNamesTheHandlerThatHoldsTheLock      # the same, and the watchdog can do this only on x86-64
  WaitingThreadsCheckTheClockEveryMinute          # /proc shows the system calls of qemu
)
left_out=$(IFS='|'; echo "${cannot_run[*]}")
ctest --test-dir "$build/tests/runtime" --parallel "$(nproc)" --output-on-failure --exclude-regex "$left_out" "$@"
