// A simulated network of messages in virtual time, determined by a seed: delay and loss, links cut
// in one or both directions, sessions that end as TCP connections do, addresses that refuse
// connections. It models the guarantees of `remoting`, not its frames and lanes.
//
//   SimNet net(time, SeededRandom(7), {.delay_max = 5ms});
//   net.Open(&endpoint);                 // a process listens at its address
//   net.Call(from, to, body, 1s, done);  // UNAVAILABLE: not sent. DEADLINE_EXCEEDED: unknown
//   net.Cut("a", "b");                   // messages from a to b are lost
//   net.Close(process);                  // the process dies: its sessions end
//
// Messages between two processes keep their order. Single-threaded, as VirtualTime.

#ifndef QUERN_TESTING_SIM_NET_H_
#define QUERN_TESTING_SIM_NET_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "quern/remoting/network.h"
#include "quern/runtime/random.h"
#include "quern/testing/virtual_time.h"

namespace quern::testing {

// A process on the network. Its callbacks run on its executor.
struct SimEndpoint {
  remoting::NodeIdentity identity;  // advertised_address is where it listens
  VirtualExecutor* executor = nullptr;
  std::function<void(const remoting::NodeIdentity&, remoting::SystemBody,
                     remoting::NetworkHandler::ReplySystem)>
      on_message;
  std::function<void(const remoting::NodeIdentity&)> on_session_up;
  std::function<void(const remoting::SessionEnd&)> on_session_down;
};

class SimNet {
 public:
  struct Options {
    Duration delay_min = std::chrono::microseconds(100);
    Duration delay_max = std::chrono::milliseconds(1);
    Duration idle_timeout = std::chrono::seconds(1);  // until a cut session is noticed
    double loss = 0;                                  // fraction of messages that are lost
    double repeat = 0;  // fraction of calls delivered a second time, late
    Duration repeat_after = std::chrono::seconds(1);
  };
  using CallDone = std::function<void(StatusOr<remoting::SystemBody>)>;

  SimNet(VirtualTime& time, std::unique_ptr<Random> random, Options options);
  ~SimNet();
  SimNet(const SimNet&) = delete;
  SimNet& operator=(const SimNet&) = delete;

  // Adds a process. The endpoint must stay valid until Close(). Sessions with all other open
  // processes exist at once.
  void Open(SimEndpoint* endpoint);

  // Ends a process. Its sessions end with FIN unless a cut hides that, and calls to it fail.
  void Close(const remoting::ProcessId& process);

  void Send(const remoting::ProcessId& from, const remoting::PeerAddress& to,
            remoting::SystemBody body);
  void Call(const remoting::ProcessId& from, const remoting::PeerAddress& to,
            remoting::SystemBody body, Duration timeout, CallDone done);
  void Probe(const remoting::ProcessId& from, const remoting::PeerAddress& to, Duration timeout,
             std::function<void(remoting::ProbeResult)> done);

  // Cut one direction between two nodes. A cut applies to all processes of that node id.
  void Cut(const std::string& from, const std::string& to);
  void Heal(const std::string& from, const std::string& to);
  void HealAll();

  // Cuts both directions like a firewall that answers with TCP resets: sessions end at once, and dials are
  // refused. Heal() ends that.
  void Reject(const std::string& a, const std::string& b);

  // Holds messages of this type to that node until Release(), like a queue on the way.
  void Hold(const std::string& to, const std::string& type);
  void Release();
  size_t held() const { return held_.size(); }

  // Refuses new connections to that address, like a firewall. Existing ones continue.
  void Refuse(const std::string& address, bool on);

  // Ends the session between two processes, for both. It is established again later if possible.
  void EndSession(const remoting::ProcessId& a, const remoting::ProcessId& b,
                  remoting::StreamEnd how);

  void set_options(const Options& options) { options_ = options; }
  const Options& options() const { return options_; }
  uint64_t delivered() const { return delivered_; }
  uint64_t lost_in_cuts() const { return lost_in_cuts_; }
  uint64_t sessions_rejected() const { return sessions_rejected_; }

 private:
  using Pair = std::pair<remoting::ProcessId, remoting::ProcessId>;
  struct Waiting {
    remoting::ProcessId from{};
    remoting::ProcessId to{};
    CallDone done;
    Executor::TimerId timer = 0;
  };

  SimEndpoint* Find(const remoting::ProcessId& process) const;
  bool IsCut(const remoting::ProcessId& from, const remoting::ProcessId& to) const;
  bool IsRejected(const remoting::ProcessId& from, const remoting::ProcessId& to) const;
  // Returns true, and counts the message, if a cut or chance loses it.
  bool Loses(const remoting::ProcessId& from, const remoting::ProcessId& to);
  Duration Delay();
  bool Chance(double share);
  void Deliver(const remoting::ProcessId& from, const remoting::ProcessId& to,
               std::function<void(SimEndpoint&)> arrive);
  void Answer(uint64_t call, StatusOr<remoting::SystemBody> result);
  void Carry(uint64_t call, const remoting::ProcessId& from, const remoting::ProcessId& to,
             const remoting::SystemBody& body);
  void TellDown(SimEndpoint& to, const remoting::NodeIdentity& peer, remoting::StreamEnd how);
  void TellUp(SimEndpoint& to, const remoting::NodeIdentity& peer);
  void CheckSessions();

  VirtualTime& time_;
  const std::unique_ptr<Random> random_;
  Options options_;
  const std::unique_ptr<VirtualExecutor> executor_;
  std::map<remoting::ProcessId, SimEndpoint*> open_;
  std::map<remoting::ProcessId, remoting::NodeIdentity> known_;  // dead ones as well
  std::set<std::pair<std::string, std::string>> cuts_;
  std::set<std::pair<std::string, std::string>> rejects_;  // a part of the cuts
  std::set<std::string> refusing_;
  std::set<std::pair<std::string, std::string>> holds_;  // node id, type
  std::vector<std::function<void()>> held_;
  std::map<Pair, Time> last_due_;
  std::map<Pair, Time> cut_since_;  // sessions whose end is not noticed yet; ordered pairs
  std::set<Pair> down_;             // sessions that are down, ordered pairs
  std::map<uint64_t, Waiting> calls_;
  uint64_t last_call_ = 0;
  uint64_t delivered_ = 0;
  uint64_t lost_in_cuts_ = 0;
  uint64_t sessions_rejected_ = 0;
};

}  // namespace quern::testing

#endif  // QUERN_TESTING_SIM_NET_H_
