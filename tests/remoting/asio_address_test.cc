// Names of hosts, Unix sockets and the addresses of this machine. Hosts are looked up in a table,
// so no name server is asked.

#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstddef>
#include <filesystem>
#include <fstream>
#include <future>
#include <iterator>
#include <map>
#include <memory>
#include <optional>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "../runtime/temp_folder.h"
#include "asio/asio_transport.h"
#include "asio/name_lookups.h"
#include "asio/own_addresses.h"
#include "quern/remoting/internal/host_lookup.h"
#include "quern/remoting/limits.h"
#include "quern/runtime/internal/cause.h"
#include "quern/testing/fake_clock.h"

namespace quern::remoting::asio_address_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using namespace std::chrono_literals;

Status OfListen(const Status& error) {
  return WithCause(error, quern::internal::ErrorCause::kOption, "listen");
}

Status WithoutKey(const std::string& failed) {
  return WithCause(
      absl::FailedPreconditionError(failed + ": nodes beyond this machine need the cluster's key"),
      quern::internal::ErrorCause::kNeedsKey);
}

SocketAddress At(const std::string& address) { return *ToSocketAddress(*Address::Parse(address)); }

// Looks up hosts in a table.
NameLookups::Function LookUpIn(std::map<std::string, std::vector<std::string>> hosts) {
  return [hosts = std::move(hosts)](const std::string& host) -> NameLookups::Found {
    const auto found = hosts.find(host);
    if (found == hosts.end()) return absl::DeadlineExceededError("name or service not known");
    std::vector<SocketAddress> addresses;
    for (const std::string& address : found->second) addresses.push_back(At(address + ":0"));
    return addresses;
  };
}

// Runs the event loop, and waits for other threads, until `done` returns true.
template <typename Done>
void RunUntil(boost::asio::io_context& io, Done done) {
  io.restart();
  const auto work =
      boost::asio::require(io.get_executor(), boost::asio::execution::outstanding_work.tracked);
  while (!done()) io.run_one();
}

// A transport with an event loop.
class Line {
 public:
  explicit Line(NameLookups::Function look_up = LookUpIn({}), Duration listen_lookup_max = 10s)
      : transport_(loop_, {.look_up = std::move(look_up), .listen_lookup_max = listen_lookup_max}) {
  }
  ~Line() { loop_.Stop(); }

  // Returns the address on which it listens.
  StatusOr<std::string> Listen(const std::string& address) {
    StatusOr<std::unique_ptr<Listener>> listener;
    loop_.Run([&] {
      listener = transport_.Listen(address, [](auto) { return nullptr; });
      if (listener.ok()) listener_ = std::move(*listener);
    });
    if (!listener.ok()) return listener.status();
    return listener_->bound_address();
  }
  void StopListening() {
    loop_.Run([this] { listener_.reset(); });
  }

  Status Connect(const std::string& address, Duration timeout = 10s) {
    std::promise<Status> result;
    loop_.Run([&] {
      transport_.Connect(address, timeout, nullptr,
                         [&](const auto& stream) { result.set_value(stream.status()); });
    });
    return result.get_future().get();
  }

 private:
  EventLoop loop_{"test", Duration::zero()};
  AsioTransport transport_;
  std::unique_ptr<Listener> listener_;
};

// A port that does not answer: its queue of connections is full, so the kernel ignores new ones.
class SilentPort {
 public:
  explicit SilentPort(const std::string& address) : listening_(*NewSocket(At(address))) {
    const SocketAddress own = At(address);
    EXPECT_EQ(::bind(listening_.get(), own.get(), own.bytes), 0);
    EXPECT_EQ(::listen(listening_.get(), 0), 0);
    for (int i = 0; i < 64; ++i) {
      const Fd& waiting = waiting_.emplace_back(*NewSocket(own));
      ::connect(waiting.get(), own.get(), own.bytes);
      pollfd connected{.fd = waiting.get(), .events = POLLOUT, .revents = 0};
      if (::poll(&connected, 1, 50) == 0) return;
    }
    ADD_FAILURE() << address << " accepts all connections";
  }

 private:
  const Fd listening_;
  std::vector<Fd> waiting_;
};

std::string PortOf(const std::string& address) { return address.substr(address.rfind(':') + 1); }

std::string TextOf(const Status& status) { return std::string(status.message()); }

// ---- Names of hosts

TEST(AsioNameTest, EachAddressOfANameIsTriedInTurn) {
  Line line(LookUpIn({{"web", {"127.0.0.2", "127.0.0.1"}}}));
  const std::string port = PortOf(*line.Listen("127.0.0.1:0"));

  EXPECT_EQ(line.Connect("web:" + port), absl::OkStatus());
  line.StopListening();
  const Status refused = line.Connect("web:" + port);

  EXPECT_EQ(refused, absl::UnavailableError("cannot reach web:" + port +
                                            ": connection refused (127.0.0.2:" + port +
                                            "), connection refused (127.0.0.1:" + port + ")"));
}

TEST(AsioNameTest, AnAddressThatDoesNotAnswerLeavesTimeForTheNext) {
  Line line(LookUpIn({{"web", {"127.0.0.2", "127.0.0.1"}}, {"lost", {"127.0.0.2", "127.0.0.3"}}}));
  const std::string port = PortOf(*line.Listen("127.0.0.1:0"));
  const SilentPort silent("127.0.0.2:" + port);

  EXPECT_EQ(line.Connect("web:" + port, 1s), absl::OkStatus());
  const Status lost = line.Connect("lost:" + port, 100ms);

  // One refusal does not prove that no process listens.
  EXPECT_TRUE(absl::IsDeadlineExceeded(lost)) << lost;
  EXPECT_THAT(TextOf(lost), HasSubstr("no answer in time (127.0.0.2:" + port +
                                      "), connection refused (127.0.0.3:" + port + ")"));
}

TEST(AsioNameTest, AnUnknownNameIsReported) {
  Line line;

  EXPECT_EQ(line.Connect("web:7000"),
            absl::DeadlineExceededError("cannot reach web:7000: name or service not known"));
  EXPECT_EQ(line.Listen("web:7000").status(),
            OfListen(absl::DeadlineExceededError(
                "cannot listen on web:7000: name or service not known")));
}

TEST(AsioNameTest, ANodeListensAtTheAddressOfItsName) {
  Line line(LookUpIn({{"web", {"127.0.0.2"}}}));

  const StatusOr<std::string> bound = line.Listen("web:0");

  ASSERT_TRUE(bound.ok()) << bound.status();
  EXPECT_THAT(*bound, ::testing::StartsWith("127.0.0.2:"));
  EXPECT_EQ(line.Connect("web:" + PortOf(*bound)), absl::OkStatus());
}

TEST(AsioNameTest, ANameThatLeadsToAnotherMachineNeedsAKey) {
  Line line(LookUpIn({{"web", {"127.0.0.1", "10.1.2.3"}}}));

  EXPECT_EQ(line.Connect("web:7000"), WithoutKey("cannot reach web:7000"));
  EXPECT_EQ(line.Connect("10.1.2.3:7000"), WithoutKey("cannot reach 10.1.2.3:7000"));
  EXPECT_EQ(line.Listen("web:7000").status(), OfListen(WithoutKey("cannot listen on web:7000")));
}

// Lookups that wait until the test lets them end.
class Gate {
 public:
  NameLookups::Found Pass() {
    absl::MutexLock lock(&mutex_);
    most_ = std::max(most_, ++inside_);
    ++all_;
    mutex_.Await(absl::Condition(&open_));
    --inside_;
    return std::vector<SocketAddress>{At("127.0.0.1:0")};
  }
  void OpenWhenInside(size_t count) {
    absl::MutexLock lock(&mutex_);
    const auto inside = [&] {
      mutex_.AssertHeld();
      return inside_ >= count;
    };
    mutex_.Await(absl::Condition(&inside));
    open_ = true;
  }
  size_t most() {
    absl::MutexLock lock(&mutex_);
    return most_;
  }
  size_t all() {
    absl::MutexLock lock(&mutex_);
    return all_;
  }

 private:
  absl::Mutex mutex_;
  size_t inside_ ABSL_GUARDED_BY(mutex_) = 0;
  size_t most_ ABSL_GUARDED_BY(mutex_) = 0;
  size_t all_ ABSL_GUARDED_BY(mutex_) = 0;
  bool open_ ABSL_GUARDED_BY(mutex_) = false;
};

// The gate is shared, because a lookup may outlive the test.
NameLookups::Function LookUpBehind(const std::shared_ptr<Gate>& gate) {
  return [gate](const std::string&) { return gate->Pass(); };
}

TEST(NameLookupsTest, OnlyTheResultOfASlowLookupIsKeptForAWhile) {
  boost::asio::io_context io;
  const auto work = boost::asio::make_work_guard(io);
  quern::testing::FakeClock clock;
  Duration takes = 10ms;
  int lookups = 0;
  const auto look_up = [&](const std::string&) -> NameLookups::Found {
    ++lookups;
    clock.AdvanceBy(takes);
    return std::vector{At("10.0.0.5:0")};
  };
  NameLookups names(io, look_up, clock);
  const auto lookups_after_one_more = [&] {
    names.Start("web-1", [](const NameLookups::Found& found) { EXPECT_TRUE(found.ok()); });
    io.run_one();
    return lookups;
  };

  EXPECT_EQ(lookups_after_one_more(), 1);
  takes = 5s;
  EXPECT_EQ(lookups_after_one_more(), 2);
  clock.AdvanceBy(4s);
  EXPECT_EQ(lookups_after_one_more(), 2);
  clock.AdvanceBy(1s);
  EXPECT_EQ(lookups_after_one_more(), 3);
}

TEST(NameLookupsTest, OnlySoManyNamesAreLookedUpAtATime) {
  const auto gate = std::make_shared<Gate>();
  boost::asio::io_context io;
  NameLookups names(io, LookUpBehind(gate));
  size_t found = 0;

  for (size_t i = 0; i <= limits::kNameLookupsMax; ++i) {
    names.Start("host-" + std::to_string(i), [&](const NameLookups::Found&) { ++found; });
  }
  gate->OpenWhenInside(limits::kNameLookupsMax);
  RunUntil(io, [&] { return found == limits::kNameLookupsMax + 1; });

  EXPECT_EQ(gate->most(), limits::kNameLookupsMax);
}

TEST(NameLookupsTest, DialsAtTheSameTimeShareALookup) {
  const auto gate = std::make_shared<Gate>();
  boost::asio::io_context io;
  NameLookups names(io, LookUpBehind(gate));
  size_t found = 0;

  for (int i = 0; i < 3; ++i) names.Start("web", [&](const NameLookups::Found&) { ++found; });
  gate->OpenWhenInside(1);
  RunUntil(io, [&] { return found == 3; });

  EXPECT_EQ(gate->all(), 1u);
}

TEST(NameLookupsTest, NothingWaitsLongForASilentNameServer) {
  const auto gate = std::make_shared<Gate>();
  {
    Line line(LookUpBehind(gate), /*listen_lookup_max=*/10ms);
    EXPECT_EQ(line.Listen("web:7000").status(),
              OfListen(absl::DeadlineExceededError(
                  "cannot listen on web:7000: the lookup of its name took too long")));
    EXPECT_EQ(
        line.Connect("web:7000", 10ms),
        absl::DeadlineExceededError("cannot reach web:7000: the lookup of its name took too long"));
  }
  gate->OpenWhenInside(2);
}

// ---- Unix sockets

class UnixSocketTest : public ::testing::Test {
 protected:
  // Leaves a socket behind, as a process does that is killed.
  void LeaveSocket() {
    const StatusOr<Fd> fd = ListenOn(At(address_));
    EXPECT_TRUE(fd.ok()) << fd.status();
  }
  size_t Files() const {
    const std::filesystem::directory_iterator files(folder_.path());
    return static_cast<size_t>(std::distance(begin(files), end(files)));
  }

  const TempFolder folder_;
  const std::string path_ = folder_.path() + "/web-1.sock";
  const std::string address_ = "unix:" + path_;
  Line line_;
};

TEST_F(UnixSocketTest, OnlyTheSameUserCanConnect) {
  EXPECT_EQ(*line_.Listen(address_), address_);

  EXPECT_EQ(line_.Connect(address_), absl::OkStatus());
  using std::filesystem::perms;
  EXPECT_EQ(std::filesystem::status(path_).permissions(), perms::owner_read | perms::owner_write);
}

TEST_F(UnixSocketTest, NoFileIsLeftAtTheEnd) {
  ASSERT_TRUE(line_.Listen(address_).ok());
  EXPECT_EQ(Files(), 2u);

  line_.StopListening();

  EXPECT_EQ(Files(), 0u);
}

TEST_F(UnixSocketTest, AListenerWhoseFilesWereDeletedSparesThoseOfItsSuccessor) {
  ASSERT_TRUE(line_.Listen(address_).ok());
  std::filesystem::remove(path_);
  std::filesystem::remove(std::string(path_) + ".lock");
  Line successor;
  ASSERT_TRUE(successor.Listen(address_).ok());

  line_.StopListening();

  EXPECT_EQ(Files(), 2u);
}

TEST_F(UnixSocketTest, TheSocketOfADeadProcessRefusesAndIsReplaced) {
  LeaveSocket();
  EXPECT_EQ(line_.Connect(address_),
            absl::UnavailableError("cannot reach " + address_ + ": connection refused"));

  EXPECT_EQ(line_.Listen(address_).status(), absl::OkStatus());

  EXPECT_EQ(line_.Connect(address_), absl::OkStatus());
}

TEST_F(UnixSocketTest, AMissingSocketIsNoProofThatAProcessHasExited) {
  const Status missing = line_.Connect(address_);

  EXPECT_TRUE(absl::IsDeadlineExceeded(missing)) << missing;
}

TEST_F(UnixSocketTest, ASocketOnWhichAProcessListensIsKept) {
  Line other;
  ASSERT_TRUE(other.Listen(address_).ok());
  const auto taken = OfListen(absl::UnavailableError(
      "cannot listen on " + address_ + ": another process listens there; choose another path"));

  EXPECT_EQ(line_.Listen(address_).status(), taken);
  other.StopListening();
  const StatusOr<Fd> without_lock = ListenOn(At(address_));
  ASSERT_TRUE(without_lock.ok()) << without_lock.status();

  EXPECT_EQ(line_.Listen(address_).status(), taken);
  EXPECT_EQ(Files(), 1u);
}

TEST_F(UnixSocketTest, AFileThatIsNoSocketIsKept) {
  std::ofstream(path_) << "my notes";

  const Status refused = line_.Listen(address_).status();

  EXPECT_TRUE(absl::IsUnavailable(refused)) << refused;
  EXPECT_THAT(TextOf(refused), HasSubstr("there is a file that is no socket"));
  EXPECT_EQ(std::filesystem::file_size(path_), 8u);
}

// ---- Addresses of this machine

OwnAddress Own(const std::string& address, bool is_bridge = false) {
  return {.address = At(address + ":0"), .is_bridge = is_bridge};
}

std::string Chosen(const std::vector<OwnAddress>& own, bool with_ipv6 = true) {
  const std::optional<SocketAddress> address = MostReachable(own, with_ipv6);
  return address ? address->ToString() : "none";
}

TEST(OwnAddressesTest, ThePrivateAddressIsPreferred) {
  const OwnAddress loopback = Own("127.0.0.1");
  const OwnAddress docker = Own("172.17.0.1", true);
  const OwnAddress ipv6 = Own("[2001:db8::5]");
  const OwnAddress open = Own("203.0.113.5");

  EXPECT_EQ(Chosen({loopback, docker, ipv6, open, Own("10.0.0.5"), Own("192.168.0.5")}),
            "10.0.0.5:0");
  EXPECT_EQ(Chosen({loopback, docker, ipv6, open}), "203.0.113.5:0");
  EXPECT_EQ(Chosen({loopback, docker, ipv6}), "[2001:db8::5]:0");
  EXPECT_EQ(Chosen({loopback, docker, ipv6}, false), "172.17.0.1:0");
  EXPECT_EQ(Chosen({loopback, Own("169.254.1.1"), Own("[fe80::1%lo]"), Own("[::1]")}), "none");
}

TEST(OwnAddressesTest, AnAddressOnTheLoopbackInterfaceIsTheLastChoice) {
  const OwnAddress shared = {.address = At("10.255.255.254:0"), .is_on_loopback = true};

  EXPECT_EQ(Chosen({shared, Own("172.23.0.2")}), "172.23.0.2:0");
  EXPECT_EQ(Chosen({shared, Own("[2001:db8::5]", true)}), "[2001:db8::5]:0");
  EXPECT_EQ(Chosen({shared, Own("169.254.1.1")}), "10.255.255.254:0");
}

TEST(OwnAddressesTest, ALastingIpv6AddressIsPreferred) {
  std::vector own = {Own("[fd09::1]"), Own("[fd09::2]"), Own("[fd09::3]"), Own("[fd09::4]")};
  std::istringstream table(
      "fd090000000000000000000000000001 02 40 00 c8     eth0\n"  // a duplicate
      "fd090000000000000000000000000002 02 40 00 01     eth0\n"  // temporary
      "fd090000000000000000000000000003 02 40 00 20     eth0\n"  // deprecated
      "fd090000000000000000000000000004 02 40 00 80     eth0\n");

  ReadIpv6Flags(table, own);

  EXPECT_EQ(Chosen(own), "[fd09::4]:0");
  EXPECT_EQ(Chosen({own[0], own[1], own[2]}), "[fd09::2]:0");
  EXPECT_EQ(Chosen({own[0]}), "none");
}

TEST(OwnAddressesTest, TheLoopbackInterfaceHasAnAddress) {
  const std::vector<OwnAddress> own = OwnAddresses();

  EXPECT_TRUE(std::ranges::any_of(own, [](const OwnAddress& one) {
    return one.is_on_loopback && one.address.ToString() == "127.0.0.1:0";
  }));
}

TEST(OwnAddressesTest, AZoneBecomesTheNumberOfItsInterface) {
  EXPECT_EQ(At("[fe80::1%lo]:7000").ToString(), "[fe80::1%lo]:7000");
  EXPECT_EQ(ToSocketAddress(*Address::Parse("[fe80::1%none]:7000")).status(),
            absl::InvalidArgumentError(
                "\"[fe80::1%none]:7000\" names a network interface that is not here"));
}

TEST(HostLookupTest, AddressesTakeThePlaceOfTheName) {
  HostLookup lookup(LookUpIn({{"nats", {"10.0.0.5", "[fd00::5]"}}}), 1h);

  EXPECT_THAT(lookup.Find("nats:4222").value(), ElementsAre("10.0.0.5:4222", "[fd00::5]:4222"));
  EXPECT_THAT(lookup.Find("nats").value(), ElementsAre("10.0.0.5", "[fd00::5]"));
  EXPECT_THAT(lookup.Find("[::1]").value(), ElementsAre("[::1]"));
  EXPECT_THAT(lookup.Find("typo:4222").status().ToString(), HasSubstr("cannot look up the name"));
}

TEST(HostLookupTest, ASlowLookupGoesOnAndServesALaterCall) {
  std::promise<void> first;
  std::promise<void> later;
  const auto answers = std::make_shared<std::vector<std::shared_future<void>>>(
      std::vector{later.get_future().share(), first.get_future().share()});
  HostLookup lookup(
      [answers](const std::string&) {
        answers->back().wait();
        answers->pop_back();
        return std::vector{At("10.0.0.5:0")};
      },
      1ms);

  EXPECT_THAT(lookup.Find("nats:1").status().ToString(), HasSubstr("has answered yet"));
  first.set_value();
  while (!lookup.Find("nats:1").ok()) continue;

  EXPECT_THAT(lookup.Find("nats:1").value(), ElementsAre("10.0.0.5:1"));
  later.set_value();
}

}  // namespace
}  // namespace quern::remoting::asio_address_test
