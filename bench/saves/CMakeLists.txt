if(NOT TARGET quern_local_postgres OR NOT TARGET quern_control_plane_nats OR NOT TARGET quern_sqlite_state_store OR NOT TARGET quern_tool)
  return()
endif()
quern_cc_binary(
  NAME quern_saves_bench
  SRCS ../channels/delay_line.cc bare.cc large_store.cc load.cc main.cc table.cc
  DEPS quern::node quern::bench_harness quern::control_plane_nats quern::local_postgres quern::postgres_state_store PkgConfig::NATS PkgConfig::QUERN_PQ
       PkgConfig::SQLITE3 absl::strings)
target_compile_definitions(quern_saves_bench PRIVATE QUERN_TOOL="$<TARGET_FILE:quern_tool>")
add_dependencies(quern_saves_bench quern_tool)
