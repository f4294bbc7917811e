# ./dev sanitize: runs test programs under sanitizers.

# Test programs that ./dev sanitize runs when none is named, as in CI: grains with their records, the codec, JSON, schedules, and both
# SQL stores. All code of Quern that they link is instrumented.
readonly kSanitized=(quern_grain_test quern_providers_test quern_http_test quern_schedule_test quern_durable_stores_test)

# run_ctest_for_races ARGS..: a race shows only in the exit code of its process, and many tests kill their nodes. So all processes report
# into one folder. Crashes, which some tests cause on purpose, are marked ERROR there and left to the tests.
run_ctest_for_races() {
  local reports=build/tsan/reports result=0 first
  rm -rf "$reports"
  mkdir "$reports"
  (TSAN_OPTIONS="${TSAN_OPTIONS:-}:log_exe_name=1:log_path=\"$PWD/$reports/of\"" run_ctest "$@") || result=$?
  first=$(grep -rl '^WARNING: ThreadSanitizer' "$reports" | sed -n 1p) || return "$result"
  head -n 80 "$first" | cut -c -400
  fail "tests of tsan" "ThreadSanitizer has left reports in $reports" "less $first"
}

# run_in_shards PROGRAM: one process per core, each with a share of the tests. Only the end of the log is shown, so the causes of a
# failure are repeated there.
run_in_shards() {
  local log=$1.log
  seq 0 $((jobs - 1)) | xargs -P "$jobs" -I '{}' env "GTEST_TOTAL_SHARDS=$jobs" 'GTEST_SHARD_INDEX={}' "$1" --gtest_brief=1 >"$log" 2>&1 &&
    return
  cat "$log"
  echo "The failures were:"
  grep -E -A 3 ': Failure$|^\[  FAILED  \]|^SUMMARY: |^xargs: |[Cc]heck failed' "$log" | grep -vE ' (INFO|WARN) ' | head -n 24 | cut -c -300
  return 1
}

cmd_sanitize() {
  [[ $preset == tsan ]] || preset=asan
  install_packages test
  if [[ ${1:-} == --since ]]; then
    git rev-parse --quiet --verify "${2:-}^{commit}" >/dev/null || usage_error "--since needs a commit"
    preset=changed
    configure
    # The memory of the runtime has another layout under AddressSanitizer, so its sources cannot be mixed.
    step "choose the sources" build/logs/configure-changed.log quiet "./dev clean, then the same command again" cmake --preset changed \
      "-DQUERN_SANITIZE_SOURCES=$(git diff --name-only "$2" -- '*/src/*.cc' ':!runtime/src' ':!runtime/providers/sqlite' ':!*/testing/*' | paste -sd ';')"
    shift 2
  fi
  (($#)) || set -- "${kSanitized[@]}"
  local target program
  build_targets "$@"
  export ASAN_OPTIONS=detect_stack_use_after_return=0:strict_string_checks=1:handle_sigill=1 UBSAN_OPTIONS=print_stacktrace=1
  export TSAN_OPTIONS=die_after_fork=0:suppressions=$PWD/tests/tsan.supp
  for target in "$@"; do
    program=$(find "build/$preset/tests" -name "$target" -type f -perm -u+x | head -n 1)
    [[ -n $program ]] || fail "sanitize $target" "it is no test program" "ls build/$preset/tests/*"
    step "$target under sanitizers" "build/logs/$target.log" quiet "$program" run_in_shards "$program"
  done
}
