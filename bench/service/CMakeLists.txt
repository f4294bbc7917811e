if(NOT TARGET quern_node OR NOT TARGET quern_local_postgres OR NOT TARGET quern_control_plane_nats OR NOT TARGET quern_sqlite_state_store
   OR NOT TARGET quern_fetch)
  return()
endif()
quern_cc_binary(
  NAME quern_service_bench
  SRCS checkout.cc checkout_sql.cc crowds.cc durable_call.cc fetches.cc growth.cc http_caller.cc main.cc nodes.cc pages.cc postgres.cc sleepers.cc
       small_bank.cc sqlite.cc timed_run.cc
  DEPS quern::node quern::bench_harness quern::control_plane_nats quern::local_postgres quern::support PkgConfig::QUERN_PQ PkgConfig::SQLITE3
       quern::fetch absl::strings)
quern_unit(quern_service_bench shop checkout.cc)
