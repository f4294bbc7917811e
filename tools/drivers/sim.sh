# ./dev sim: runs simulated clusters under random faults.

cmd_sim_datacenters() {
  local seeds=${1:-100} first=${2:-1}
  [[ $seeds$first =~ ^[0-9]+$ ]] || usage_error "sim datacenters takes a number of seeds and the first one, not \"$*\""
  seeds=$((10#$seeds)) first=$((10#$first))  # a leading zero would make them octal
  install_packages
  build_targets quern_datacenter_simulation_test
  step "simulate datacenters with the seeds $first to $((first + seeds - 1))" build/logs/sim-datacenters.log progress \
    "QUERN_SIM_LOG=1 ./dev sim datacenters 1 SEED, with the first seed that broke" \
    env QUERN_SIM_FIRST="$first" QUERN_SIM_SEEDS="$seeds" \
    "build/$preset/tests/datacenter/quern_datacenter_simulation_test" '--gtest_filter=DatacenterStormTest.*'
}

cmd_sim_service() {
  local seeds=${1:-400} first=${2:-1}
  [[ $seeds$first =~ ^[0-9]+$ ]] || usage_error "sim service takes a number of seeds and the first one, not \"$*\""
  seeds=$((10#$seeds)) first=$((10#$first))  # a leading zero would make them octal
  local program=build/$preset/tests/storm/quern_storm_run
  install_packages
  build_targets quern_storm_run
  step "simulate a whole service with the seeds $first to $((first + seeds - 1))" build/logs/sim-service.log progress \
    "$program --shrink SEED, with the first seed that broke" "$program" "${@:3}" "$first" "$seeds"
}

cmd_sim() {
  if [[ ${1:-} == datacenters || ${1:-} == service ]]; then
    "cmd_sim_$1" "${@:2}"
    return
  fi
  local seeds=${1:-1000} first=${2:-1}
  [[ $seeds$first =~ ^[0-9]+$ ]] || usage_error "sim takes a number of seeds and the first one, not \"$*\""
  seeds=$((10#$seeds)) first=$((10#$first))  # a leading zero would make them octal
  install_packages
  build_targets quern_simulation_run
  step "simulate the seeds $first to $((first + seeds - 1))" build/logs/sim.log progress \
    "./dev sim 1 SEED, with the first seed that broke" "build/$preset/tests/cluster/simulation/quern_simulation_run" "$first" "$seeds"
  cmd_sim_service $(((seeds + 4) / 5)) "$first"  # such a seed takes five times as long
}
