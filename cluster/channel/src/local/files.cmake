foreach(header channel close_reason limits options origin receipt receiver select sender stats internal/handles
               internal/select_case internal/value_type)
  list(APPEND hdrs include/quern/channel/${header}.h)
endforeach()
foreach(source channel_core close_reason identity inbox loss_log network_ends receipt receive_handle returned_values roster
               select send_handle send_queue unsettled value_ring waiting)
  list(APPEND srcs src/local/${source}.cc)
endforeach()
