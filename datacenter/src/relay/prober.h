// A Prober measures the round trips to other datacenters, and notices when none of the gateways of one
// answers. It pings the gateways in turn, so it also notices a link that is cut silently. The results go
// into the table.
//
// Silence is counted in ticks of this process, not in time. So a pause of this process blames no other one.
//
// Executor only.

#ifndef QUERN_DATACENTER_SRC_RELAY_PROBER_H_
#define QUERN_DATACENTER_SRC_RELAY_PROBER_H_

#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "quern/remoting/network.h"
#include "registry/registry_context.h"

namespace quern::datacenter {

class Prober {
 public:
  enum class Scope : uint8_t {
    kNone,  // of a node that follows relays
    kUsed,  // of a client: it watches the datacenters that it calls, and measures the others seldom
    kAll,   // of a relay
  };

  // `own` is empty for a client. The references must be valid until the context's executor stops.
  Prober(RegistryContext& context, remoting::Network& network, std::string own);

  void SetScope(Scope scope);
  Scope scope() const { return scope_; }

 private:
  struct Link {
    std::vector<remoting::PeerAddress> gateways;
    size_t next = 0;
    bool watched = false;       // it gets pings at the full rate
    bool has_answered = false;  // so a connection exists
    int samples_wanted = 0;
    int ticks_since_ping = 0;
    int ticks_since_answer = 0;
    std::deque<Duration> samples;
    Time used_until = Time::min();
    Time verdict_at = Time::min();  // when it became unreachable
    Time wary_until = Time::min();  // after a false alarm
    Time patient_until = Time::min();
  };

  void Tick(uint64_t run);
  // Begins to measure the datacenters that are new, or have other gateways.
  void FollowTable();
  void OnGateways(const RecordTable::Entry& entry, Link& link);
  void Step(const RecordTable::Entry& entry, Link& link);
  void Watch(const DatacenterInfo& info, Link& link);
  void Ping(const std::string& id, Link& link, size_t count);
  void OnAnswer(const std::string& id, Time sent);

  RegistryContext& context_;
  remoting::Network& network_;
  const std::string own_;
  Scope scope_ = Scope::kNone;
  uint64_t run_ = 0;  // rises with each change of the scope, which ends the former ticks
  std::map<std::string, Link, std::less<>> links_;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_RELAY_PROBER_H_
