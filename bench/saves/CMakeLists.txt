if(NOT TARGET quern_local_postgres OR NOT TARGET quern_control_plane_nats OR NOT TARGET quern_sqlite_state_store)
  return()
endif()
quern_cc_binary(NAME quern_saves_bench SRCS load.cc main.cc DEPS quern::node quern::control_plane_nats quern::local_postgres absl::strings
                absl::str_format)
