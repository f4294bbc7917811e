#include <arpa/inet.h>

#include <optional>
#include <set>
#include <utility>

#include "carrier/member_address.h"
#include "discovery/discovery_limits.h"
#include "quern/gossip/discovery.h"
#include "quern/remoting/datagram_transport.h"
#include "quern/support/alarm.h"

namespace quern::gossip {
namespace {

// A datagram is one of these words, the cluster and the sender's address, each ended by a zero.
// Questions are padded, so that a forged sender never gets more bytes than the forger has sent.
constexpr std::string_view kQuestion = "quern-lan-1?";
constexpr std::string_view kAnswer = "quern-lan-1!";
constexpr size_t kQuestionBytes = 600;

// The socket joins no group (ip(7), IP_ADD_MEMBERSHIP). Only that of all hosts needs no joining.
bool NeedsJoining(const remoting::Address& ipv4) {
  const uint32_t host = ntohl(::inet_addr(ipv4.host.c_str()));
  return IN_MULTICAST(host) && host != INADDR_ALLHOSTS_GROUP;
}

class LanBroadcast final : public Discovery, private remoting::DatagramEvents {
 public:
  explicit LanBroadcast(LanDiscoveryOptions options) : options_(std::move(options)) {}

  std::string name() const override { return "broadcast to " + Everybody(); }

  Status Start(const Context& context) override {
    const StatusOr<MemberAddress> target = MemberAddress::Parse(Everybody(), 0);
    if (options_.port == 0 || !target.ok() ||
        target->place.kind != remoting::Address::Kind::kIpv4) {
      return absl::InvalidArgumentError("it needs a port and an IPv4 address");
    }
    if (NeedsJoining(target->place)) {
      return absl::InvalidArgumentError(
          "it needs the broadcast address of the LAN, not a multicast group");
    }
    const StatusOr<MemberAddress> own = MemberAddress::Parse(context.address, 0);
    if (context.datagrams == nullptr || (own.ok() && own->place.IsLoopback())) {
      return absl::FailedPreconditionError(
          "it needs UDP, and a member that other machines can reach: listen on 0.0.0.0, and start "
          "when the network is up");
    }
    // Only one socket of a shared port gets a unicast datagram, so answers go to a second one.
    auto shared = context.datagrams->Bind(
        {.address = "0.0.0.0:" + std::to_string(options_.port), .shared = true}, this);
    if (!shared.ok()) return shared.status();
    auto asking = context.datagrams->Bind({.address = "0.0.0.0:0", .broadcast = true}, this);
    if (!asking.ok()) return asking.status();
    shared_ = *std::move(shared);
    asking_ = *std::move(asking);
    cluster_ = context.cluster;
    address_ = context.address;
    answer_wait_.emplace(context.executor, [this] { Report(); });
    next_second_.emplace(context.executor, [this] { answers_ = 0; });
    return absl::OkStatus();
  }

  // The questions of others name their senders. A member that has overheard enough of them does not
  // ask, so the number of broadcasts does not grow with the cluster (as in RFC 6762, section 7.3).
  void Find(Found found) override {
    found_ = std::move(found);
    if (heard_.size() >= limits::kLanSeedsEnough) return Report();
    std::string question = Datagram(kQuestion);
    question.resize(kQuestionBytes);
    const Status sent = asking_->Send(Everybody(), question);
    if (sent.ok()) return answer_wait_->Set(limits::kLanAnswerWait);
    std::exchange(found_, nullptr)(absl::UnavailableError(
        std::string(sent.message()) + "; without a default route, set broadcast_address"));
  }

  void Stop() override {
    shared_.reset();
    asking_.reset();
    answer_wait_.reset();
    next_second_.reset();
    found_ = nullptr;
    answers_ = 0;
  }

 private:
  std::string Everybody() const {
    return options_.broadcast_address + ":" + std::to_string(options_.port);
  }

  std::string Prefix(std::string_view word) const {
    return std::string(word) + '\0' + cluster_ + '\0';
  }
  std::string Datagram(std::string_view word) const { return Prefix(word) + address_ + '\0'; }

  void OnDatagram(const std::string& from, std::string_view bytes) override {
    const bool is_question = bytes.starts_with(kQuestion);
    const std::string prefix = Prefix(is_question ? kQuestion : kAnswer);
    if (!bytes.starts_with(prefix) || bytes.size() > kQuestionBytes) return;
    const std::string_view rest = bytes.substr(prefix.size());
    const std::string_view address = rest.substr(0, rest.find('\0'));
    if (address == address_) return;
    if (heard_.size() < limits::kLanSeedsMax) heard_.emplace(address);
    if (bytes.size() < kQuestionBytes || !is_question || answers_ == limits::kLanAnswersPerSecond)
      return;
    ++answers_;
    next_second_->SetIfIdle(std::chrono::seconds(1));
    asking_->Send(from, Datagram(kAnswer)).IgnoreError();
  }

  void Report() {
    const std::set<std::string> heard = std::exchange(heard_, {});
    std::exchange(found_, nullptr)(std::vector<std::string>(heard.begin(), heard.end()));
  }

  const LanDiscoveryOptions options_;
  std::string cluster_;
  std::string address_;
  std::unique_ptr<remoting::DatagramSocket> shared_;
  std::unique_ptr<remoting::DatagramSocket> asking_;
  std::set<std::string> heard_;
  Found found_;
  int answers_ = 0;  // in this second
  std::optional<support::Alarm> answer_wait_;
  std::optional<support::Alarm> next_second_;
};

}  // namespace

std::shared_ptr<Discovery> LanDiscovery(LanDiscoveryOptions options) {
  return std::make_shared<LanBroadcast>(std::move(options));
}

}  // namespace quern::gossip
