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

# build_old_node COMMIT VARIABLE [PROGRAM CMAKE_OPTION]: builds a node of the fault cases with that commit, or another program, and
# exports its path in the variable.
build_old_node() {
  local -r commit=$1 variable=$2 folder=build/old-node/$1 program=${3:-quern_old_node}
  if [[ ! -d $folder/quern ]]; then
    step "check out $commit" build/logs/old-node.log quiet "git fetch --unshallow" \
      bash -c "set -o pipefail; mkdir -p $folder && git archive --prefix=quern/ $commit | tar -x -C $folder"
  fi
  step "configure the old node" build/logs/old-node.log quiet "rm -r $folder, then the same command again" \
    cmake -G Ninja -S tests/integration/old_node -B $folder/build -DOLD_QUERN="$PWD/$folder/quern" -DOLD_COMMIT="$commit" "${@:4}"
  step "build the old node" build/logs/old-node.log progress "rm -r $folder, then the same command again" \
    cmake --build $folder/build -j "$jobs" --target "$program"
  export "$variable=$PWD/$folder/build/$program"
}
