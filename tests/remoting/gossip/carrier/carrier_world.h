// Real carriers on a simulated network in virtual time, for tests.

#ifndef QUERN_TESTS_GOSSIP_CARRIER_CARRIER_WORLD_H_
#define QUERN_TESTS_GOSSIP_CARRIER_CARRIER_WORLD_H_

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "carrier/network_carrier.h"
#include "fake_resolver.h"
#include "quern/remoting/datagram_transport.h"
#include "quern/testing/sim_transport.h"
#include "recording_receiver.h"
#include "runtime/collecting_logger.h"

namespace quern::gossip {

// Delivers each datagram after a millisecond, and keeps a copy.
class FakeDatagrams final : public remoting::DatagramTransport {
 public:
  explicit FakeDatagrams(Executor& executor) : executor_(executor) {}

  StatusOr<std::unique_ptr<remoting::DatagramSocket>> Bind(
      const Options& options, remoting::DatagramEvents* events) override {
    if (taken_ports-- > 0) return absl::UnavailableError("the port is taken");
    bound_[options.address] = events;
    return std::make_unique<Socket>(*this, options.address);
  }

  void Inject(const std::string& from, const std::string& to, std::string_view bytes) {
    executor_.PostAfter(std::chrono::milliseconds(1), [this, from, to, copy = std::string(bytes)] {
      if (bound_.contains(to)) return bound_[to]->OnDatagram(from, copy);
      if (bound_.contains(from)) bound_[from]->OnRefused(to);
    });
  }

  std::vector<std::string> sent;
  int taken_ports = 0;  // so many calls of Bind() fail

 private:
  struct Socket final : remoting::DatagramSocket {
    Socket(FakeDatagrams& owner, std::string bound) : net(owner), address(std::move(bound)) {}
    ~Socket() override { net.bound_.erase(address); }
    std::string bound_address() const override { return address; }
    Status Send(const std::string& to, std::string_view bytes) override {
      net.Inject(address, to, net.sent.emplace_back(bytes));
      return absl::OkStatus();
    }

    FakeDatagrams& net;
    const std::string address;
  };

  Executor& executor_;
  std::map<std::string, remoting::DatagramEvents*> bound_;
};

class CarrierWorld : public ::testing::Test {
 protected:
  static constexpr Channel kChannel = Channel::kSwim;

  struct Host : RecordingReceiver {
    NetworkCarrier* operator->() const { return carrier.get(); }
    Peer AnyId() const { return {carrier->self().address, {}}; }

    CollectingLogger log;
    std::unique_ptr<testing::SimTransport> transport;
    std::unique_ptr<NetworkCarrier> carrier;
  };

  // Hosts are named "1", "2" and so on, and have that number as their id unless `id` is given.
  Status TryAdd(const TransportOptions& options, const std::string& cluster = "shop",
                uint8_t id = 0) {
    Host& host = hosts.emplace_back();
    const remoting::ProcessId by_number = {static_cast<uint8_t>(hosts.size()),
                                           static_cast<uint8_t>(hosts.size() >> 8)};
    host.transport = net.NewTransport(std::to_string(hosts.size()), *executor);
    auto carrier =
        NetworkCarrier::Start(options, cluster, id != 0 ? remoting::ProcessId{id} : by_number,
                              *host.transport, PartsFor(host));
    if (!carrier.ok()) return carrier.status();
    host.carrier = *std::move(carrier);
    host->SetReceiver(kChannel, &host);
    return absl::OkStatus();
  }

  Host& Add(const TransportOptions& options = {}, const std::string& cluster = "shop",
            uint8_t id = 0) {
    EXPECT_EQ(TryAdd(options, cluster, id), absl::OkStatus());
    return hosts.back();
  }

  NetworkCarrier::Parts PartsFor(Host& host) {
    return {*executor, time, *random, host.log, resolver, &datagrams};
  }

  StatusOr<std::string> Call(Host& from, const Peer& to, std::string_view request = "x") {
    std::optional<StatusOr<std::string>> reply;
    from->Call(to, kChannel, request, std::chrono::seconds(5), [&](auto got) { reply = got; });
    time.RunUntil([&] { return reply.has_value(); }, std::chrono::seconds(6));
    return reply.value();
  }

  remoting::ProbeResult Probe(Host& from, const Peer& to) {
    std::optional<remoting::ProbeResult> result;
    from->Probe(to, std::chrono::seconds(1), [&](remoting::ProbeResult got) { result = got; });
    time.RunUntil([&] { return result.has_value(); }, std::chrono::seconds(6));
    return result.value();
  }

  void Send(Host& from, const Peer& to, std::string_view bytes) {
    from->Send(to, kChannel, bytes);
    time.RunFor(std::chrono::milliseconds(10));
  }

  testing::VirtualTime time;
  const std::unique_ptr<testing::VirtualExecutor> executor = time.NewExecutor();
  const std::unique_ptr<Random> random = SeededRandom(1);
  testing::SimNetwork net{time, 1};
  FakeDatagrams datagrams{*executor};
  FakeResolver resolver{*executor};
  std::deque<Host> hosts;
};

}  // namespace quern::gossip

#endif  // QUERN_TESTS_GOSSIP_CARRIER_CARRIER_WORLD_H_
