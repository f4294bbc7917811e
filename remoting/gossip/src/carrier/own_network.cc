#include "carrier/own_network.h"

#include <utility>

namespace quern::gossip {
namespace {

using remoting::CloseReason;

constexpr Duration kReportPeriod = std::chrono::seconds(1);

Status NoActors() { return absl::NotFoundError("this is a gossip member, which has no actors"); }

// Returns nothing for reasons that are part of normal operation, or that the Dialler reports.
std::string_view AdviceFor(CloseReason reason) {
  switch (reason) {
    case CloseReason::kNone:
    case CloseReason::kShutdown:
    case CloseReason::kIdle:
    case CloseReason::kHandshakeTimeout:
    case CloseReason::kSelfConnection:
    case CloseReason::kWrongProcess:
      return {};
    case CloseReason::kClusterId:
      return "a connection with another cluster was refused; give each cluster its own ports and "
             "seeds, or correct the name of the cluster";
    case CloseReason::kLimit:
      return "a connection was refused because there are too many; open fewer streams, and check "
             "what else connects to this port";
    default:
      break;
  }
  if (reason >= CloseReason::kTlsMismatch) {
    return "a connection was refused for its key or certificate; give all members the same key, or "
           "valid certificates of one authority";
  }
  return "a connection of another protocol or version was refused; check what connects to this "
         "port";
}

}  // namespace

OwnNetwork::OwnNetwork(const NetworkCarrier::Parts& parts, ProblemLog& problems)
    : parts_(parts), problems_(problems), alarm_(parts.executor, [this] { ReportRefusals(); }) {}

Status OwnNetwork::Start(remoting::Network::Options options, remoting::Transport& transport) {
  options.logger = this;
  options.idle_ping = limits::kLinkPingPause;
  options.idle_timeout = limits::kLinkSilenceMax;
  auto network = remoting::Network::Start(std::move(options), transport, parts_.executor,
                                          parts_.clock, parts_.random, this);
  if (!network.ok()) return network.status();
  network_ = *std::move(network);
  alarm_.Set(kReportPeriod);
  return absl::OkStatus();
}

void OwnNetwork::Stop() {
  alarm_.Cancel();
  if (network_ != nullptr) network_->Stop();
}

void OwnNetwork::OnUserMessage(const remoting::NodeIdentity&, remoting::UserMessage,
                               ReplyUser reply) {
  if (reply) reply({.status = NoActors()});
}

void OwnNetwork::OnSystemMessage(const remoting::NodeIdentity&, remoting::SystemBody,
                                 ReplySystem reply) {
  if (reply) reply(NoActors());
}

// The Network writes a line of information for each refused connection. ReportRefusals() writes one
// for all.
void OwnNetwork::Log(LogLevel level, std::string_view message,
                     std::initializer_list<LogField> fields) {
  parts_.logger.Log(level == LogLevel::kInfo ? LogLevel::kDebug : level, message, fields);
}

void OwnNetwork::ReportRefusals() {
  alarm_.Set(kReportPeriod);
  for (const auto& [reason, count] : network_->stats().closed) {
    const uint64_t added = count - std::exchange(reported_[reason], count);
    const std::string_view advice = AdviceFor(reason);
    if (added == 0 || advice.empty()) continue;
    const std::string kind = "connection_" + std::string(remoting::CloseReasonName(reason));
    problems_.Report({kind, advice}, "the log level debug shows the addresses", added);
  }
}

}  // namespace quern::gossip
