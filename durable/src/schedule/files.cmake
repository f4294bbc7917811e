# Schedules: cron for a cluster, and reminders.
list(
  APPEND
  hdrs
  include/quern/schedules.h
  include/quern/channel/schedule/limits.h
  include/quern/channel/schedule/metric_names.h
  include/quern/channel/schedule/schedule_tick.h
  include/quern/channel/schedule/when.h)
list(
  APPEND
  srcs
  src/schedule/due_queue.cc
  src/schedule/forwarder.cc
  src/schedule/hosting.cc
  src/schedule/import_reader.cc
  src/schedule/page_store.cc
  src/schedule/parked_ticks.cc
  src/schedule/recurrence.cc
  src/schedule/schedule_table.cc
  src/schedule/schedule_tick.cc
  src/schedule/schedules.cc
  src/schedule/shard_grain.cc
  src/schedule/wake_up.cc
  src/schedule/wake_up_poller.cc
  src/schedule/wake_up_scan.cc)
list(APPEND private_deps absl::time)
