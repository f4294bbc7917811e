# quern repair: sets damaged records aside.
quern_cc_library(
  NAME tools_repair
  INCLUDE ../..
  HDRS damage.h
  SRCS command.cc damaged_locks.cc damaged_schedules.cc damaged_view.cc
  DEPS quern::tools_backup
  PRIVATE_DEPS quern::node quern::durable quern::cluster_proto quern::support absl::strings
  COLD INTERNAL)
# The stored formats of views, locks, states and schedules.
target_include_directories(quern_tools_repair PRIVATE ${PROJECT_SOURCE_DIR}/cluster/src ${PROJECT_SOURCE_DIR}/service/durable/src
                                                      ${PROJECT_SOURCE_DIR}/service/node/src ${PROJECT_SOURCE_DIR}/runtime/src)
