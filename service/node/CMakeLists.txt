# One object that starts a node of a cluster. It selects the control plane and the state store by URL, so it links all of
# them that are enabled in this build.
set(parts quern::control_plane_embedded)
set(sources)
if(TARGET quern_control_plane_nats)
  list(APPEND parts quern::control_plane_nats quern::channel_nats)
  list(APPEND sources src/control_plane/members.cc src/control_plane/nats.cc)
else()
  list(APPEND sources src/control_plane/without_nats.cc)
endif()
if(TARGET quern_control_plane_etcd)
  list(APPEND parts quern::control_plane_etcd)
  list(APPEND sources src/control_plane/etcd.cc)
else()
  list(APPEND sources src/control_plane/without_etcd.cc)
endif()
if(TARGET quern_sqlite_state_store)
  list(APPEND parts quern::sqlite_state_store)
  list(APPEND sources src/control_plane/sqlite.cc)
else()
  list(APPEND sources src/control_plane/without_sqlite.cc)
endif()
if(TARGET quern_postgres_state_store)
  list(APPEND parts quern::postgres_state_store)
  list(APPEND sources src/state_store/postgres.cc)
else()
  list(APPEND sources src/state_store/without_postgres.cc)
endif()
if(QUERN_BUILD_TOML)
  list(APPEND sources src/options/toml_reader.cc)
  set_source_files_properties(src/options/toml_reader.cc PROPERTIES COMPILE_OPTIONS "-idirafter;${QUERN_TOML_INCLUDE_DIR}")
else()
  list(APPEND sources src/options/without_toml.cc)
endif()
quern_cc_library(
  NAME node
  HDRS
    include/quern/app_setting.h
    include/quern/cluster_client.h
    include/quern/cluster_member.h
    include/quern/cluster_node.h
    include/quern/config.h
    include/quern/datacenters.h
  SRCS
    src/assembly/assembly.cc
    src/assembly/subscription_lock.cc
    src/cluster_client.cc
    src/cluster_node.cc
    src/config.cc
    src/control_plane/census_file.cc
    src/control_plane/consent.cc
    src/control_plane/control_plane_source.cc
    src/control_plane/embedded_cluster.cc
    src/control_plane/home_states.cc
    src/control_plane/region_notes.cc
    src/control_plane/lost_values.cc
    src/control_plane/members_file.cc
    src/control_plane/node_guards.cc
    src/control_plane/note_file.cc
    src/control_plane/server_source.cc
    src/control_plane/source_options.cc
    src/control_plane/stream_guard.cc
    src/homes/home_check.cc
    src/homes/home_guard.cc
    src/homes/home_note.cc
    src/homes/home_stores.cc
    src/homes/kind_homes.cc
    src/membership/leader_keeper.cc
    src/membership/membership_keeper.cc
    src/operation/admin_host.cc
    src/operation/datacenter_map.cc
    src/operation/node_datacenters.cc
    src/options/address_option.cc
    src/options/byte_size.cc
    src/options/config_file.cc
    src/options/control_plane_url.cc
    src/options/data_folder.cc
    src/options/default_name.cc
    src/options/environment.cc
    src/options/excerpt.cc
    src/options/flags.cc
    src/options/help.cc
    src/options/layers.cc
    src/options/listing.cc
    src/options/node_settings.cc
    src/options/option_errors.cc
    src/options/origins.cc
    src/options/program_variable.cc
    src/options/setting.cc
    src/options/setting_table.cc
    src/options/settings.cc
    src/options/shown_text.cc
    src/options/text_file.cc
    src/options/values.cc
    src/process/alarm.cc
    src/process/exit_deadline.cc
    src/process/start_signals.cc
    src/process/systemd_notifier.cc
    src/quarantine/crash_ledger.cc
    src/quarantine/crash_recorder.cc
    src/quarantine/crash_store.cc
    src/quarantine/node_quarantine.cc
    src/release/checked_store.cc
    src/release/first_layouts.cc
    src/release/queue_check.cc
    src/release/release_report.cc
    src/state_store/added_datacenter.cc
    src/state_store/first_choice.cc
    src/state_store/first_saves.cc
    src/state_store/folder_note.cc
    src/state_store/guarded_store.cc
    src/state_store/last_save.cc
    src/state_store/region_store.cc
    src/state_store/reply_sweep.cc
    src/state_store/separate_guard.cc
    src/state_store/separate_stores.cc
    src/state_store/store_choice.cc
    src/state_store/store_lease.cc
    src/state_store/store_user.cc
    src/state_store/store_witnesses.cc
    src/state_store/used_folder.cc
    src/stop/accepted_work.cc
    src/stop/hand_over.cc
    src/stop/orderly_stop.cc
    src/stop/signal_stop.cc
    src/stop/stop_phases.cc
    src/telemetry/node_log.cc
    src/telemetry/node_tracing.cc
    src/wire/node_wire.cc
    ${sources}
  DEPS quern::runtime quern::remoting quern::gossip quern::cluster quern::channel_actors quern::admin
  PRIVATE_DEPS quern::support quern::datacenter quern::otlp ${parts} absl::strings absl::synchronization absl::time
  COLD)
target_include_directories(quern_node PRIVATE ${PROJECT_SOURCE_DIR}/datacenter/src)
quern_unit(quern_node homes src/homes)
quern_unit(quern_node options src/options)
quern_unit(quern_node quarantine src/quarantine)
quern_unit(quern_node state_store src/state_store)

add_subdirectory(testing)
if(QUERN_BUILD_FUZZ)
  # The fuzzer needs coverage information from the code that it tests.
  target_compile_options(quern_node PRIVATE -fsanitize=fuzzer-no-link)
  add_subdirectory(fuzz)
endif()
