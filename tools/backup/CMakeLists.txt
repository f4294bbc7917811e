# quern backup, restore and migrate. They reach each kind of store that this build has.
set(sources)
set(stores)
set(definitions)
if(TARGET quern_control_plane_nats)
  list(APPEND sources heard_jobs.cc nats_queues.cc nats_store.cc nats_stream.cc)
  list(APPEND stores quern::control_plane_nats quern::channel_nats quern::tools_replicas Boost::headers)
  list(APPEND definitions QUERN_TOOL_HAS_NATS)
endif()
if(TARGET quern_control_plane_etcd)
  list(APPEND sources etcd_store.cc)
  list(APPEND stores quern::control_plane_etcd)
  list(APPEND definitions QUERN_TOOL_HAS_ETCD)
endif()
if(TARGET quern_postgres_state_store)
  list(APPEND sources postgres_store.cc)
  list(APPEND stores quern::postgres_state_store)
  list(APPEND definitions QUERN_TOOL_HAS_POSTGRES)
endif()
if(TARGET quern_sqlite_state_store)
  list(APPEND sources sqlite_store.cc)
  list(APPEND stores quern::sqlite_state_store)
  list(APPEND definitions QUERN_TOOL_HAS_SQLITE)
endif()

quern_cc_library(
  NAME tools_backup
  INCLUDE ../..
  HDRS
    backup_file.h
    cluster_arguments.h
    control_records.h
    epoch_marks.h
    finished_records.h
    heard_jobs.h
    home_patterns.h
    nats_stream.h
    noted_loss.h
    open_store.h
    parts.h
    plane_store.h
    progress.h
    queues.h
    region_move.h
    region_plan.h
    related_grains.h
    store.h
    store_address.h
    transfer.h
  SRCS
    backup_file.cc
    cluster_arguments.cc
    commands.cc
    control_records.cc
    finished_records.cc
    home_patterns.cc
    noted_loss.cc
    open_store.cc
    parts.cc
    plane_store.cc
    progress.cc
    region_move.cc
    region_plan.cc
    restoration.cc
    store.cc
    store_address.cc
    transfer.cc
    ${sources}
  DEPS quern::tools quern::datacenter quern::node
  PRIVATE_DEPS quern::cluster_proto quern::datacenter_proto quern::support ${stores} absl::strings
  COLD INTERNAL)
target_compile_definitions(quern_tools_backup PRIVATE ${definitions})
# The stored formats: of exports, of states and views in a control plane, of global states and homes, of the user of a store, of positions;
# and json_fields.h.
foreach(folder runtime/src cluster/src datacenter/src service/node/src cluster/providers/nats/src cluster/channel/providers/nats/src)
  target_include_directories(quern_tools_backup PRIVATE ${PROJECT_SOURCE_DIR}/${folder})
endforeach()
