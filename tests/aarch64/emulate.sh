#!/bin/sh
# Runs a test program for AArch64: emulate.sh PROGRAM [OPTION..]
#
# A death test executes its argv[0] again, which the kernel cannot do unless qemu is registered with binfmt_misc. So argv[0] is
# this script, and a call that begins with an option continues with the same program.
set -eu

case $1 in
  -*) ;;
  *) export QUERN_EMULATED_PROGRAM="$1" && shift ;;
esac
exec qemu-aarch64 -0 "$0" "$QUERN_EMULATED_PROGRAM" "$@"
