list(APPEND srcs src/wait/event_count.cc src/wait/parker.cc src/wait/spin_lock.cc)
