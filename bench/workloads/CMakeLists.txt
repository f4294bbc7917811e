if(NOT TARGET quern_runtime)
  return()
endif()
quern_cc_binary(
  NAME quern_workloads
  SRCS
    a_star.cc
    ask.cc
    ask_load.cc
    at_rest.cc
    bank.cc
    barber.cc
    big.cc
    bounded_buffer.cc
    chameneos.cc
    counting.cc
    create.cc
    dictionary.cc
    fairness.cc
    features.cc
    filter_bank.cc
    fork_join.cc
    grains.cc
    idle.cc
    logistic_map.cc
    mailbox_performance.cc
    main.cc
    matrix.cc
    million.cc
    n_queens.cc
    payload.cc
    philosophers.cc
    pi_precision.cc
    ping_pong.cc
    quick_sort.cc
    radix_sort.cc
    shortest_path.cc
    sieve.cc
    skynet.cc
    smokers.cc
    tell_many.cc
    thread_ring.cc
    timers.cc
    trapezoid.cc
    uct.cc
  DEPS quern::runtime quern::bench_harness)
# Many workloads name their actors alike. Those are in different units.
quern_unit(quern_workloads first a_star ask.cc bank big bounded_buffer chameneos create fairness)
quern_unit(quern_workloads second ask_load barber counting dictionary filter_bank idle mailbox_performance main)
quern_unit(quern_workloads third at_rest fork_join grains million payload philosophers quick_sort radix_sort)
quern_unit(quern_workloads fourth features logistic_map matrix sieve skynet smokers tell_many thread_ring)
set_source_files_properties(pi_precision.cc trapezoid.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
