# control_plane: the interface and the code that all providers share. Providers depend on it. Only the program that links
# a provider depends on that provider.
quern_cc_library(
  NAME cluster_control_plane
  HDRS
    include/quern/cluster/callback_gate.h
    include/quern/cluster/control_plane.h
    include/quern/cluster/control_plane_limits.h
    include/quern/cluster/control_plane_state_catalog.h
    include/quern/cluster/control_plane_state_store.h
    include/quern/cluster/internal/blocking_calls.h
    include/quern/cluster/internal/full_store.h
    include/quern/cluster/internal/interruptions.h
    include/quern/cluster/internal/read_window.h
    include/quern/cluster/internal/record_classes.h
    include/quern/cluster/internal/restore_note.h
    include/quern/cluster/internal/state_page.h
    include/quern/cluster/internal/state_store_note.h
    include/quern/cluster/internal/store_notes.h
    include/quern/cluster/internal/stored_grains.h
    include/quern/cluster/internal/typed_records.h
    include/quern/cluster/keys.h
    include/quern/cluster/option_timeout.h
    include/quern/cluster/scoped_control_plane.h
    include/quern/cluster/store_guard.h
    include/quern/cluster/store_incarnation.h
    include/quern/cluster/unknown_write.h
    include/quern/cluster/wake_event.h
    include/quern/cluster/wire_convert.h
  SRCS
    src/control_plane/census.cc
    src/control_plane/census_audit.cc
    src/control_plane/control_plane_state_catalog.cc
    src/control_plane/control_plane_state_store.cc
    src/control_plane/creation_tally.cc
    src/control_plane/grain_state_record.cc
    src/control_plane/keys.cc
    src/control_plane/record_classes.cc
    src/control_plane/roll_call.cc
    src/control_plane/scoped_control_plane.cc
    src/control_plane/state_eraser.cc
    src/control_plane/joint_save.cc
    src/control_plane/state_operation.cc
    src/control_plane/state_page.cc
    src/control_plane/store_guard.cc
    src/control_plane/store_incarnation.cc
    src/control_plane/stored_grains.cc
    src/control_plane/wake_event.cc
  DEPS quern::runtime_base quern::grain_wire absl::synchronization
  PRIVATE_DEPS quern::support quern::cluster_proto)
add_subdirectory(providers)

# protocol: membership and directory, without I/O. Simulations link a variant of the same sources with injected faults that
# they can switch on (src/fault_injection.h). No other program links that variant.
set(protocol_hdrs
    include/quern/cluster/former_store.h
    include/quern/cluster/grain_directory.h
    include/quern/cluster/internal/lease_renewal.h
    include/quern/cluster/internal/placement_traits.h
    include/quern/cluster/lease_times.h
    include/quern/cluster/limits.h
    include/quern/cluster/location_cache.h
    include/quern/cluster/membership.h
    include/quern/cluster/process_id.h
    include/quern/cluster/protocol_message.h
    include/quern/cluster/store_recovery.h
    include/quern/cluster/view.h)
set(protocol_srcs
    src/directory/directory_core.cc
    src/directory/forwarders.cc
    src/directory/grain_directory.cc
    src/directory/directory_client.cc
    src/directory/activation_host.cc
    src/directory/host_selector.cc
    src/directory/inspector.cc
    src/directory/local_activations.cc
    src/directory/local_adopter.cc
    src/directory/local_permit.cc
    src/directory/location_cache.cc
    src/directory/mover.cc
    src/directory/placement_rule.cc
    src/directory/owned_partitions.cc
    src/directory/partition_owner.cc
    src/directory/partition_map.cc
    src/directory/owner_entries.cc
    src/directory/waiting_locates.cc
    src/directory/worker_placer.cc
    src/membership/dial_back.cc
    src/membership/evictor.cc
    src/membership/exit_declaration.cc
    src/membership/exit_witness.cc
    src/membership/joiner.cc
    src/membership/lease_keeper.cc
    src/membership/lease_observer.cc
    src/membership/lease_times.cc
    src/membership/membership.cc
    src/membership/partition_resolver.cc
    src/membership/peer_lease.cc
    src/membership/peer_lease_switch.cc
    src/membership/peer_voter.cc
    src/membership/promise_collector.cc
    src/membership/reach_monitor.cc
    src/membership/removal_rule.cc
    src/membership/reset_witness.cc
    src/membership/revocation.cc
    src/membership/serving_time.cc
    src/membership/session_plan.cc
    src/membership/view_tracker.cc
    src/membership/view_writer.cc
    src/recovery/closed_record.cc
    src/recovery/lease_sweep.cc
    src/recovery/lost_voters.cc
    src/recovery/store_recovery.cc
    src/view/process_id.cc
    src/view/protocol_message.cc
    src/view/vertex_cover.cc
    src/view/view.cc
    src/view/view_record.cc
    src/view/voters.cc)
foreach(variant "protocol" "protocol_with_faults;INTERNAL")
  quern_cc_library(
    NAME cluster_${variant}
    HDRS ${protocol_hdrs}
    SRCS ${protocol_srcs}
    DEPS quern::runtime_base quern::remoting quern::cluster_control_plane absl::synchronization
    PRIVATE_DEPS quern::support quern::cluster_proto PkgConfig::XXHASH)
endforeach()
quern_unit(quern_cluster_protocol membership COLD src/membership src/recovery)
quern_unit(quern_cluster_protocol_with_faults membership src/membership src/recovery)
target_compile_definitions(quern_cluster_protocol_with_faults PUBLIC QUERN_FAULT_INJECTION)

# node: combines the two with a System and a Network. Programs link this library.
quern_cc_library(
  NAME cluster
  HDRS
    include/quern/cluster/actor_address.h
    include/quern/cluster/call_limits.h
    include/quern/cluster/client.h
    include/quern/cluster/delete_in_process.h
    include/quern/cluster/events.h
    include/quern/cluster/grain_caller.h
    include/quern/cluster/internal/departure.h
    include/quern/cluster/internal/fitness.h
    include/quern/cluster/internal/fitness_report.h
    include/quern/cluster/internal/exit_proof.h
    include/quern/cluster/internal/running_members.h
    include/quern/cluster/internal/load_meter.h
    include/quern/cluster/internal/locations_max.h
    include/quern/cluster/internal/member_changed.h
    include/quern/cluster/internal/store_guards.h
    include/quern/cluster/internal/store_loss_texts.h
    include/quern/cluster/locate_request.h
    include/quern/cluster/lock_limits.h
    include/quern/cluster/name_check.h
    include/quern/cluster/network_host.h
    include/quern/cluster/node.h
    include/quern/cluster/node_extension.h
    include/quern/cluster/node_gossip_options.h
    include/quern/cluster/option_text.h
    include/quern/cluster/run_and_wait.h
    include/quern/cluster/simulated_node.h
    include/quern/election.h
    include/quern/fence_gate.h
    include/quern/locks.h
    include/quern/quorum.h
  SRCS
    src/actors/actor_address.cc
    src/actors/actor_requests.cc
    src/actors/actor_spawner.cc
    src/actors/actor_watchers.cc
    src/actors/actor_watches.cc
    src/actors/actor_wire.cc
    src/actors/foreign_peers.cc
    src/actors/remote_actors.cc
    src/batch/batch_receiver.cc
    src/batch/batch_sender.cc
    src/calls/call_sender.cc
    src/calls/caller_shards.cc
    src/calls/first_asks.cc
    src/calls/grain_caller.cc
    src/calls/line_driver.cc
    src/calls/locate_request.cc
    src/calls/outgoing_message.cc
    src/calls/outside_hosts.cc
    src/calls/parked_lines.cc
    src/calls/relayed_asks.cc
    src/calls/route_flush.cc
    src/calls/waiting_line.cc
    src/client/client_impl.cc
    src/client/client_router.cc
    src/client/contacts.cc
    src/client/foreign_sessions.cc
    src/client/not_activated.cc
    src/coordination/cached_record.cc
    src/coordination/election.cc
    src/coordination/fence_gate.cc
    src/coordination/lock_agent.cc
    src/coordination/lock_callers.cc
    src/coordination/lock_calls.cc
    src/coordination/lock_eraser.cc
    src/coordination/lock_request.cc
    src/coordination/lock_rules.cc
    src/coordination/lock_service.cc
    src/coordination/lock_table.cc
    src/coordination/locks.cc
    src/coordination/monitor.cc
    src/coordination/node_locks.cc
    src/coordination/own_session.cc
    src/coordination/session_peers.cc
    src/fitness/fitness.cc
    src/fitness/fitness_monitor.cc
    src/inbound/client_rules.cc
    src/inbound/home_fence.cc
    src/inbound/inbound_messages.cc
    src/inbound/kept_replies.cc
    src/inbound/lost_routes.cc
    src/inbound/placement_steps.cc
    src/leave/departure.cc
    src/leave/graceful_leave.cc
    src/member/address_watch.cc
    src/member/cluster_report.cc
    src/member/member_list.cc
    src/member/node_gossip.cc
    src/member/self_description.cc
    src/node/datacenter_lookup.cc
    src/node/member_router.cc
    src/node/name_check.cc
    src/node/network_host.cc
    src/node/node.cc
    src/node/node_impl.cc
    src/node/node_options.cc
    src/node/node_router.cc
    src/node/option_text.cc
    src/node/outsider_requests.cc
    src/node/retirement.cc
    src/node/run_and_wait.cc
    src/node/running_members.cc
    src/process/exit_lock.cc
    src/process/exit_proof.cc
    src/process/load_meter.cc
    src/process/process_identity.cc
    src/process/same_machine.cc
    src/relocation/catalog_restorer.cc
    src/relocation/eager_heir.cc
    src/relocation/eager_list.cc
    src/relocation/eager_lists.cc
    src/relocation/eager_restorer.cc
    src/relocation/relocator.cc
    src/relocation/stored_keys.cc
  DEPS quern::runtime quern::remoting quern::gossip quern::cluster_control_plane quern::cluster_protocol absl::synchronization
  PRIVATE_DEPS quern::support quern::cluster_proto quern::lock_proto absl::str_format)
quern_unit(quern_cluster coordination COLD src/coordination src/relocation)
quern_unit(quern_cluster fitness COLD src/fitness)
quern_unit(quern_cluster actors src/actors/actor_ src/actors/remote_actors src/batch)
quern_unit(quern_cluster calls src/calls src/client src/inbound)

add_subdirectory(testing)
if(QUERN_BUILD_FUZZ)
  add_subdirectory(fuzz)
endif()
