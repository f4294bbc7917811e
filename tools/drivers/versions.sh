# Builds other versions of Quern and of nats-server, for the tests, the fault cases and the benchmarks.

readonly kCurrentNatsServer=build/nats-server/nats-server

# Builds a nats-server that is new enough for replicas, if Go is there and the user has named no other.
build_current_nats_server() {
  local -r current=v2.15.2
  if [[ -z ${QUERN_NATS_SERVER:-} && ! -x $kCurrentNatsServer ]] && command -v go >/dev/null; then
    step "build nats-server $current" build/logs/nats-server.log quiet "set QUERN_NATS_SERVER to a current nats-server" \
      env GOBIN="$PWD/${kCurrentNatsServer%/*}" go install "github.com/nats-io/nats-server/v2@$current"
  fi
}

# Names that server in CURRENT_NATS_SERVER, for the few tests of what Debian's lacks. Without it they are skipped.
offer_current_nats_server() {
  [[ -z ${QUERN_NATS_SERVER:-}${CURRENT_NATS_SERVER:-} ]] || return 0
  if [[ $install == yes ]]; then (build_current_nats_server) || true; fi
  if [[ -x $kCurrentNatsServer ]]; then
    export CURRENT_NATS_SERVER=$PWD/$kCurrentNatsServer
  else
    say "    warning: transactions on NATS are not tested without Go, or a current nats-server in CURRENT_NATS_SERVER"
  fi
}

# Builds the bank of the fault cases with the last release, and names it in QUERN_OLD_BANK.
build_old_bank() {
  local -r commit=f4bfc071 program=quern_old_bank
  local -r folder=build/old-node/$commit
  if [[ ! -d $folder/quern ]]; then
    step "check out $commit" build/logs/old-node.log quiet "git fetch --unshallow" \
      bash -c "set -o pipefail; mkdir -p $folder && git archive --prefix=quern/ $commit | tar -x -C $folder"
  fi
  step "configure the old node" build/logs/old-node.log quiet "rm -r $folder, then the same command again" \
    cmake -G Ninja -S tests/integration/old_node -B $folder/build -DOLD_QUERN="$PWD/$folder/quern"
  step "build the old node" build/logs/old-node.log progress "rm -r $folder, then the same command again" \
    cmake --build $folder/build -j "$jobs" --target "$program"
  export "QUERN_OLD_BANK=$PWD/$folder/build/$program"
}
