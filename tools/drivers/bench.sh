# ./dev bench: builds what bench/suite/main.py needs, and runs it. bench/suite/groups.py lists the benchmarks.

source tools/drivers/versions.sh

# The steps that a benchmark names in `prepare`.
prepare_current_nats_server() {
  build_current_nats_server
  if [[ -x $kCurrentNatsServer ]]; then export QUERN_CURRENT_NATS_SERVER=$PWD/$kCurrentNatsServer; fi
}

# needed FIELD: the distinct words of that field in the lines "PACKAGES;TARGETS;STEPS"
needed() { cut -d';' -f"$1" | tr ' ' '\n' | awk 'NF && !seen[$0]++'; }

# build_benchmarks ARGS..: wrong arguments end the command before anything is built
build_benchmarks() {
  local needs targets name
  needs=$(python3 -B bench/suite/main.py --needs "$@") || exit
  [[ -n $needs ]] || return 0
  preset=release
  install_packages $(needed 1 <<<"$needs")
  targets=$(needed 2 <<<"$needs")
  if [[ -n $targets ]]; then build_targets $targets; fi
  for name in $(needed 3 <<<"$needs"); do "prepare_$name"; done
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

cmd_bench() {
  local i next
  local -r words=" $* "
  if [[ $words != *" --help "* && $words != *" -h "* && $words != *" --from "* ]]; then
    for ((i = 1; i <= $#; i++)); do
      next=$((i + 1))
      case ${!i} in
        --against) bench_against "${!next:-}" "$@" ;;
        --against=*) bench_against "${!i#*=}" "$@" ;;
      esac
    done
  fi
  python3 -c '' >/dev/null 2>&1 || install_packages bench
  if [[ $words != *" --help "* && $words != *" -h "* ]]; then build_benchmarks "$@"; fi
  exec python3 -B bench/suite/main.py "$@" 9>&-
}

cmd_gossip() { cmd_bench gossip "$@"; }

cmd_channels() {
  if [[ ${1:-} != storm ]]; then cmd_bench channels "$@"; fi
  preset=release
  install_packages build
  build_targets quern_channel_storm
  exec build/release/tests/cluster/channel/quern_channel_storm "${@:2}" 9>&-
}
