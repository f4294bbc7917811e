// A simulated network of byte streams in one process and virtual time. Streams between any number
// of nodes are delayed, stalled, split and broken as a test requests, all determined by a seed.
//
//   VirtualTime time;
//   SimNetwork net(time, /*seed=*/42);
//   auto executor = time.NewExecutor();
//   auto transport = net.NewTransport("node-1", *executor);
//   auto network = Network::Start(options, *transport, *executor, time, random, &handler);
//   net.Cut("node-1", "node-2");  // silence, as after a pulled cable
//   net.Kill("node-2");           // SIGKILL: peers see RST or FIN, its address refuses
//
// It behaves like TCP. Bytes of a stream arrive in order or not at all. A cut delays bytes until it
// is healed. The kernel of a frozen process (VirtualExecutor::Freeze) still accepts connections and
// data, which the process sees after it is thawed. A write to a closed stream is answered with RST.
//
// Single-threaded, like VirtualTime. Lifetimes: the VirtualTime outlives the SimNetwork, which
// outlives its transports, which outlive their streams. An executor outlives its transport.

#ifndef QUERN_TESTING_SIM_TRANSPORT_H_
#define QUERN_TESTING_SIM_TRANSPORT_H_

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "quern/remoting/transport.h"
#include "quern/runtime/executor.h"
#include "quern/runtime/random.h"
#include "quern/testing/virtual_time.h"

namespace quern::testing {

class SimPipe;
class SimListener;
struct SimEndpoint;

// The properties of one direction between two nodes.
struct SimLink {
  Duration delay = std::chrono::microseconds(50);
  Duration jitter = Duration::zero();  // added at random, up to this; the order is kept
};

class SimTransport final : public remoting::Transport {
 public:
  ~SimTransport() override;

  StatusOr<std::unique_ptr<remoting::Listener>> Listen(const std::string& address,
                                                       AcceptCallback on_accept) override;
  void Connect(const std::string& address, Duration timeout, remoting::StreamEvents* events,
               std::function<void(StatusOr<std::unique_ptr<remoting::Stream>>)> done) override;

  const std::string& node() const;

 private:
  friend class SimNetwork;
  explicit SimTransport(std::shared_ptr<SimEndpoint> node);

  const std::shared_ptr<SimEndpoint> node_;
};

class SimNetwork {
 public:
  SimNetwork(VirtualTime& time, uint64_t seed);
  ~SimNetwork();
  SimNetwork(const SimNetwork&) = delete;
  SimNetwork& operator=(const SimNetwork&) = delete;

  // Adds a process to the network. The same name again, after Kill() or after the first transport
  // was destroyed, means a new process of that node.
  std::unique_ptr<SimTransport> NewTransport(const std::string& node, Executor& executor);

  // Sets the default for links without a SetLink() of their own.
  void SetDefaultLink(SimLink link) { default_link_ = link; }
  void SetLink(const std::string& from, const std::string& to, SimLink link);

  // Silently stops all delivery in that direction until Heal().
  void Cut(const std::string& from, const std::string& to);
  void Heal(const std::string& from, const std::string& to);
  void CutBoth(const std::string& a, const std::string& b);
  void HealBoth(const std::string& a, const std::string& b);
  void HealAll();

  // Ends every stream between the two with RST on both sides. Data in transit is lost.
  void Reset(const std::string& a, const std::string& b);

  // Ends every stream between the two with RST at `from` alone. Data that it had written still
  // arrives at the other side after the usual delay, followed by RST.
  void Sever(const std::string& from, const std::string& to);

  // Refuses new connections, while the process and its streams continue.
  void RefuseConnect(const std::string& node, bool refuse);

  // Ends a process: it receives and sends nothing more, and its listeners refuse. At random, its
  // peers see RST (data in transit is lost) or FIN (it arrives). Its objects may be destroyed
  // later.
  void Kill(const std::string& node);

  // Splits written data at random boundaries, down to single bytes.
  void SplitWrites(bool split) { split_writes_ = split; }

  // Delivers each write in pieces of so many bytes, at least 1. With 1, it is split at every byte.
  void SplitWritesEvery(size_t bytes) { piece_bytes_ = bytes == 0 ? 1 : bytes; }

  size_t streams() const { return pipes_.size(); }

 private:
  friend class SimTransport;
  friend class SimPipe;
  friend class SimListener;
  using Direction = std::pair<std::string, std::string>;

  Duration DelayOf(const Direction& direction);
  bool IsCut(const Direction& direction) const { return cut_.contains(direction); }
  void Arrive(std::shared_ptr<SimEndpoint> dialler, const std::string& address,
              std::function<void(StatusOr<std::unique_ptr<remoting::Stream>>)> done,
              remoting::StreamEvents* events);

  VirtualTime& time_;
  const std::unique_ptr<Random> random_;
  const std::unique_ptr<VirtualExecutor> kernel_;  // runs while processes are frozen
  SimLink default_link_;
  bool split_writes_ = false;
  size_t piece_bytes_ = SIZE_MAX;
  uint32_t last_port_ = 20000;
  std::map<Direction, SimLink> links_;
  std::set<Direction> cut_;
  std::set<std::string> refusing_;
  std::map<std::string, std::shared_ptr<SimEndpoint>> nodes_;  // the newest process of each name
  std::map<std::string, SimListener*> listeners_;              // by address
  std::vector<std::shared_ptr<SimPipe>> pipes_;  // open on at least one side; the oldest first
};

}  // namespace quern::testing

#endif  // QUERN_TESTING_SIM_TRANSPORT_H_
