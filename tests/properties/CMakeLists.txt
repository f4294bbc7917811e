# Properties of the codec, JSON, cron, URLs and exports, on random values. They share one source, because RapidCheck is slow to compile.
# ctest fixes the seed. Started alone, the program takes a new one, and prints it.
quern_cc_test(
  NAME quern_properties_test
  SRCS properties_test.cc
  DEPS quern::durable quern::json quern::postgres_state_store quern::local_postgres quern::sqlite_state_store quern::runtime_testing
       rapidcheck PkgConfig::QUERN_PQ PkgConfig::SQLITE3 absl::time
  ENVIRONMENT RC_PARAMS=seed=1
  LABELS integration)
target_compile_definitions(quern_properties_test PRIVATE ${postgres_template})
