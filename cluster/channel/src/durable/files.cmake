list(APPEND hdrs
     include/quern/channel/durable_limits.h
     include/quern/channel/durable_queue.h
     include/quern/channel/durable_store.h
     include/quern/channel/internal/durable_checks.h
     include/quern/channel/internal/stream_witness.h
     include/quern/channel/internal/topic_pattern.h
     include/quern/channel/memory_durable_store.h
     include/quern/channel/topic_name.h)
list(APPEND srcs
     src/durable/durable_checks.cc
     src/durable/durable_queue.cc
     src/durable/job_history.cc
     src/durable/job_taker.cc
     src/durable/job_writer.cc
     src/durable/memory_durable_store.cc
     src/durable/memory_queue.cc
     src/durable/store_backend.cc
     src/durable/store_task.cc
     src/durable/topic_name.cc)
list(APPEND actor_hdrs include/quern/channel/internal/parking.h)
list(APPEND actor_srcs src/durable/parked_queues.cc src/durable/parking.cc)
