# ./dev faults: runs the fault cases on real processes.

source tools/drivers/versions.sh

# The books of samples/shop, while its nodes, a datacenter and PostgreSQL are killed.
shop_storm() {
  say "==> faults of the shop"
  python3 -B tests/python/installed.py "build/$preset/tests/python/venv" tests/samples/shop/shop_test.py "build/$preset/tools/quern" \
    "build/$preset" DatacentersTest.test_storm 9>&-
}

# Transactions and 10,000 workflows under the same kills.
transactions_storm() {
  say "==> faults of transactions and workflows"
  python3 -B tests/python/installed.py "build/$preset/tests/python/venv" tests/service/durable/transactions/kills_test.py "build/$preset/tools/quern" \
    "build/$preset" KillsTest.test_ten_thousand_workflows 9>&-
}

cmd_faults() {
  local -a servers=()
  local server broken=""
  if [[ " $* " == *" --list "* ]]; then
    python3 -B tests/integration/main.py --list
    return
  fi
  install_packages test faults
  build_targets
  if [[ $* == shop || $* == transactions ]]; then
    "$1_storm" || fail "faults of the $1" "a call has failed or the books do not balance; build/$preset/tests/samples/shop has the log" "./dev faults $1"
    return
  fi
  if ((!$#)) || [[ $* == *f4bfc071* ]]; then [[ -v QUERN_OLD_BANK ]] || build_old_bank; fi
  if server=$(PATH=$PATH:/usr/sbin command -v nats-server); then servers+=("$server"); fi
  if [[ ${QUERN_NATS_SERVER:-} == "${servers[0]:-}" ]]; then unset QUERN_NATS_SERVER; fi  # that one is no second
  build_current_nats_server
  server=${QUERN_NATS_SERVER:-$PWD/$kCurrentNatsServer}
  if [[ -x $server && $server != "${servers[0]:-}" ]]; then servers+=("$server"); fi
  ((${#servers[@]})) || fail "faults" "no nats-server was found" "apt-get install nats-server, or set QUERN_NATS_SERVER"
  ((${#servers[@]} > 1)) || say "    only one nats-server is here; set QUERN_NATS_SERVER, or install Go, to test with a second"
  for server in "${servers[@]}"; do
    say "==> faults with $("$server" --version)"
    export QUERN_NATS_SERVER=$server
    python3 -B tests/integration/main.py --program "build/$preset/tests/integration/quern_faults" --jobs $((3 * $(nproc))) "$@" 9>&- ||
      broken+=" $server"
    if ((!$#)); then (run_ctest -L integration -E '^faults\.') || broken+=" $server"; fi
    if ((!$#)); then "build/$preset/tests/cluster/quern_three_servers_test" --gtest_brief=1 9>&- || broken+=" $server"; fi
  done
  if ((!$#)); then
    say "==> faults with $(etcd --version | sed -n 1p)"
    "build/$preset/tests/cluster/quern_etcd_test" --gtest_also_run_disabled_tests --gtest_filter='*.DISABLED_*' 9>&- ||
      broken+=" etcd"
    shop_storm || broken+=" the shop"
    transactions_storm || broken+=" the transactions"
  fi
  [[ -z $broken ]] || fail "faults with$broken" "a promise does not hold, see above" "./dev faults CASE"
}
