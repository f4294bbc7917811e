// The remoting::Network of a member that is no node of an actor cluster. It serves only links, and
// reports the connections that it refuses.
//
// Executor only, and so is the destructor.

#ifndef QUERN_GOSSIP_SRC_CARRIER_OWN_NETWORK_H_
#define QUERN_GOSSIP_SRC_CARRIER_OWN_NETWORK_H_

#include <map>
#include <memory>
#include <string>

#include "carrier/network_carrier.h"
#include "carrier/problem_log.h"
#include "quern/support/alarm.h"

namespace quern::gossip {

class OwnNetwork final : private remoting::NetworkHandler, private Logger {
 public:
  OwnNetwork(const NetworkCarrier::Parts& parts, ProblemLog& problems);

  // Fails as Network::Start().
  Status Start(remoting::Network::Options options, remoting::Transport& transport);
  void Stop();

  remoting::Network& network() { return *network_; }

 private:
  void OnUserMessage(const remoting::NodeIdentity&, remoting::UserMessage,
                     ReplyUser reply) override;
  void OnSystemMessage(const remoting::NodeIdentity&, remoting::SystemBody,
                       ReplySystem reply) override;
  void OnSessionUp(const remoting::NodeIdentity&) override {}
  void OnSessionDown(const remoting::SessionEnd&) override {}
  void OnHigherViewVersion(const remoting::NodeIdentity&, uint64_t) override {}
  Status AdmitPeer(const remoting::NodeIdentity&) override { return absl::OkStatus(); }

  bool IsOn(LogLevel level) const override { return parts_.logger.IsOn(level); }
  void Log(LogLevel level, std::string_view message,
           std::initializer_list<LogField> fields) override;

  void ReportRefusals();

  const NetworkCarrier::Parts parts_;
  ProblemLog& problems_;
  std::map<remoting::CloseReason, uint64_t> reported_;
  support::Alarm alarm_;
  std::unique_ptr<remoting::Network> network_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_CARRIER_OWN_NETWORK_H_
