# The HTTP port against its targets; measure_http.py runs these programs.
if(TARGET quern_node AND TARGET quern_sqlite_state_store)
  quern_cc_binary(NAME quern_http_bench_node SRCS node.cc DEPS quern::node)
  quern_cc_binary(NAME quern_http_bare_server SRCS bare_server.cc DEPS Boost::headers Threads::Threads)
endif()
