// One node's part in keeping the records of datacenters (docs/internals/datacenters.md). The view
// decides its roles:
//   coordinator  It writes the record of its datacenter. It is a relay, too.
//   relay        It watches the global control plane, pings all other datacenters, and renews the record
//                while the coordinator does not.
//   any other    It follows the relays. While neither answers, it watches and pings as a client does.
//
// It takes the place of Registry::Start(). Executor only.

#ifndef QUERN_DATACENTER_SRC_RELAY_REGISTRY_MEMBER_H_
#define QUERN_DATACENTER_SRC_RELAY_REGISTRY_MEMBER_H_

#include <cstdint>
#include <functional>

#include "base/message_table.h"
#include "quern/cluster/node.h"
#include "quern/datacenter/node.h"
#include "registry/registry_parts.h"
#include "relay/prober.h"
#include "relay/relay.h"
#include "relay/relay_follower.h"

namespace quern::datacenter {

class RegistryMember {
 public:
  // `measure_load` acts as LoadMeter::Percent(). The references must be valid until RegistryParts::Stop().
  RegistryMember(const NodeOptions& options, Registry& registry, remoting::Network& network,
                 MessageTable& messages, std::function<uint32_t()> measure_load);

  void OnView(const cluster::ViewInfo& view);

  // Calls `done` once the record of this datacenter is one of this cluster. Call OnView() first.
  // The wait for the silence of a former cluster is added to `timeout`: each start begins it anew, so
  // starts with a shorter timeout would all fail.
  //   ALREADY_EXISTS     Another cluster with the same name renews it.
  //   DEADLINE_EXCEEDED  The time is up.
  void AwaitRecord(Duration timeout, std::function<void(Status)> done);

  // Marks the datacenter as inactive if this node, which has left, was its last member. Calls `done` in
  // either case.
  void OnLeft(const std::function<void()>& done);

  bool has_other_members() const { return has_other_members_; }  // by the latest view

 private:
  void Tick();
  void ChooseSources();
  void CheckRecord();
  void PollRecord();

  const NodeOptions& options_;
  RegistryParts& parts_;
  const remoting::ProcessId self_;
  const std::function<uint32_t()> measure_load_;
  Relay relay_;
  RelayFollower follower_;
  Prober prober_;
  Authorship authorship_;  // by the latest view
  bool has_view_ = false;
  bool has_other_members_ = false;
  bool is_relay_ = false;
  uint32_t mean_load_ = 0;
  Time alone_until_ = Time::min();  // it does not rely on the relays before that
  std::function<void(Status)> awaits_record_;
  Time awaits_until_;
  bool saw_other_cluster_ = false;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_RELAY_REGISTRY_MEMBER_H_
