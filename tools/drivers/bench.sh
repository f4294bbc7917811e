# ./dev bench: builds and runs a benchmark by its name. Other words choose workloads of the suite.

source tools/drivers/versions.sh

# Each row has a name, a group of packages.txt, the script or the built program, and the targets that a script needs.
readonly kBenchmarks='
admin           build  bench/admin/measure_costs.py              quern_admin_node quern_admin_tells quern_tool
channels        build  bench/channels/quern_channels_bench
channels-local  bench  bench/channels_local/quern_channels_local
cluster         build  bench/cluster/measure_targets.py          quern_faults quern_target_node quern_lock_bench
datacenters     bench  bench/datacenter/measure_datacenters.py   quern_tool quern_datacenter_bench_node
delivery        bench  bench/delivery/quern_delivery_bench
gossip          bench  bench/gossip_hosts/compare_hosts.py       quern_gossip_member
gossip-seal     bench  bench/gossip_hosts/quern_gossip_seal
gossip-sim      build  bench/gossip/quern_gossip_sim
http            bench  bench/http/measure_http.py                quern_http_bench_node quern_http_bare_server
layouts         bench  bench/layouts/quern_layouts_bench
saves           test   bench/saves/quern_saves_bench
topics          bench  bench/topics/quern_topic_bench'

# run_program GROUP PROGRAM ARGS..
run_program() {
  preset=release
  install_packages "$1"
  build_targets "${2##*/}"
  exec "build/release/$2" "${@:3}" 9>&-
}

# run_script NAME GROUP SCRIPT TARGETS ARGS..
run_script() {
  local -a needed place=(--build build/release)
  read -ra needed <<<"$4"
  if [[ " $* " != *" --help "* ]]; then
    preset=release
    install_packages "$2"
    build_targets "${needed[@]}"
    if [[ $1 == cluster ]]; then
      build_current_nats_server
      if [[ -x $kCurrentNatsServer ]]; then export QUERN_CURRENT_NATS_SERVER=$PWD/$kCurrentNatsServer; fi
      build_old_node c981ca5 QUERN_OLD_NODE
    fi
  elif ! command -v python3 >/dev/null; then
    install_packages bench
  fi
  if [[ $1 == gossip ]]; then place=(--member "$PWD/build/release/bench/gossip_hosts/quern_gossip_member"); fi
  PYTHONPATH=tests/integration:bench/suite:bench/cluster:bench/saves/peers exec python3 -B "$3" "${place[@]}" "${@:5}" 9>&-
}

# What the headers cost a compiler; needs no build.
bench_compile() {
  local -a options=()
  [[ ${1:-} == --quick ]] && options+=(--runs 1)
  python3 -B bench/compile/compile_bench.py "${options[@]}" -- "${CXX:-c++}" -std=c++20 -O2 ||
    fail "bench --compile" "a program costs more than its target" "the same command again on a quiet machine"
}

# Saves on other runtimes; needs no build. The script installs what comes from npm and Maven.
bench_saves_peers() {
  if [[ " $* " != *" --help "* && " $* " != *" -h "* ]] || ! command -v python3 >/dev/null; then
    install_packages test  # the group with PostgreSQL
  fi
  PYTHONPATH=bench/suite exec python3 -B bench/saves/peers/measure_peers.py "$@"
}

# build_commit COMMIT TARGET..: builds another commit in build/against/COMMIT, a worktree of its own
build_commit() {
  local folder=build/against/$1
  if [[ ! -e $folder/.git ]]; then
    rm -rf "$folder"
    step "check out ${1:0:10}" build/logs/against.log quiet "git worktree prune, then the same command again" \
      git worktree add --force --detach "$folder" "$1"
  fi
  say "==> in $folder:"
  (
    cd "$folder"
    export CCACHE_BASEDIR=$PWD
    build_targets "${@:2}"
  )
}

# bench_against NAME ARGS..: this tree and the commit that NAME stands for, in turns
bench_against() {
  local commit
  [[ -n $1 ]] || usage_error "--against needs a commit: a hash, tag or branch"
  command -v git >/dev/null || fail "bench --against" "git is missing" "apt-get install git"
  git rev-parse --git-dir >/dev/null || usage_error "--against needs a git checkout, and this folder is none"
  commit=$(git rev-parse --verify --quiet "$1^{commit}") ||
    usage_error "--against takes a hash, tag or branch, and \"$1\" names no commit here; git log --oneline lists some."
  preset=release
  install_packages build  # an older commit configures only with all libraries
  build_targets quern_workloads
  build_commit "$commit" quern_workloads
  exec 9>&-
  exec python3 -B bench/suite/main.py "${@:2}" --against-build "build/against/$commit/build/release"
}

bench_suite() {
  # What measures nothing needs no build.
  if [[ " $* " != *" --help "* && " $* " != *" -h "* && " $* " != *" --from "* ]]; then
    local i next
    for ((i = 1; i <= $#; i++)); do
      next=$((i + 1))
      case ${!i} in
        --against) bench_against "${!next:-}" "$@" ;;
        --against=*) bench_against "${!i#*=}" "$@" ;;
      esac
    done
    command -v python3 >/dev/null || install_packages bench
    python3 -B bench/suite/main.py --check-arguments "$@"
    preset=release
    install_packages bench
    if [[ " $* " == *" remote"[\ -]* ]]; then build_targets bench/remote/all; else build_targets bench/all; fi
  fi
  exec 9>&-
  exec python3 -B bench/suite/main.py "$@"
}

cmd_bench() {
  local name group program targets
  while read -r name group program targets; do
    if [[ $name == "${1:-}" ]]; then break; fi
  done <<<"$kBenchmarks"
  if [[ $program == *.py ]]; then
    run_script "$name" "$group" "$program" "$targets" "${@:2}"
  elif [[ -n $program ]]; then
    if [[ $name == saves && " $* " != *" --help "* ]]; then  # Debian 12's nats-server cannot sync each write
      build_current_nats_server
      if [[ -x $kCurrentNatsServer ]]; then export QUERN_NATS_SERVER=${QUERN_NATS_SERVER:-$PWD/$kCurrentNatsServer}; fi
    fi
    run_program "$group" "$program" "${@:2}"
  elif [[ ${1:-} == saves-peers ]]; then
    bench_saves_peers "${@:2}"
  elif [[ ${1:-} == --compile ]]; then
    bench_compile "${@:2}"
  else
    bench_suite "$@"
  fi
}

cmd_gossip() { cmd_bench gossip "$@"; }

cmd_channels() {
  if [[ ${1:-} == storm ]]; then run_program build tests/channel/quern_channel_storm "${@:2}"; else cmd_bench channels "$@"; fi
}
