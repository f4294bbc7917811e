#include "wire/node_wire.h"

#include <string>
#include <utility>

#include <absl/strings/ascii.h>

#include "quern/gossip/internal/wait.h"
#include "quern/remoting/internal/address.h"

namespace quern::internal {

NodeWire::NodeWire(std::vector<remoting::ClientRule> client_rules)
    : streams_(std::make_shared<remoting::Streams>(remoting::Streams::Options{
          .client_rules = std::move(client_rules), .wait = gossip::SuspendOrBlock})) {}

void NodeWire::Attach(remoting::Network& network, Executor& executor) {
  auto& io = dynamic_cast<remoting::AsioIo&>(executor);
  const absl::MutexLock lock(&mutex_);
  if (closed_) return;
  network_ = &network;
  io_ = &io;
  io.Run([&] {
    remoting::Links* const links = network.links();
    if (links != nullptr) streams_->Attach({*links, network.identity(), io, io.transport()});
  });
}

void NodeWire::Attach(cluster::Node& node) {
  const absl::MutexLock lock(&mutex_);
  network_ = &node.network();
  io_ = &dynamic_cast<remoting::AsioIo&>(node.executor());
  if (closed_) io_->Run([this] { streams_->Detach(); });
}

void NodeWire::Detach() {
  const absl::MutexLock lock(&mutex_);
  if (io_ != nullptr) io_->Run([this] { streams_->Detach(); });
  network_ = nullptr;
  io_ = nullptr;
}

void NodeWire::Close() {
  streams_->CloseListeners();
  const absl::MutexLock lock(&mutex_);
  closed_ = true;
  if (io_ != nullptr) io_->Run([this] { streams_->Detach(); });
}

remoting::NetworkStats NodeWire::stats() {
  remoting::NetworkStats stats;
  const absl::MutexLock lock(&mutex_);
  if (io_ != nullptr) io_->Run([&stats, network = network_] { stats = network->stats(); });
  return stats;
}

StatusOr<remoting::PeerAddress> FindNode(std::string_view node,
                                         std::span<const cluster::MemberInfo> members) {
  std::string trimmed(node);
  absl::StripAsciiWhitespace(&trimmed);
  std::string names;
  for (const cluster::MemberInfo& member : members) {
    if (!member.active) continue;
    if (member.node_id == node || member.node_id == trimmed) return member.address;
    names.append(names.empty() ? "" : ", ").append(member.node_id);
  }
  if (const auto address = remoting::Address::Parse(trimmed); address.ok()) {
    return remoting::PeerAddress{.address = address->ToString()};
  }
  const std::string attempt = "open a stream to \"" + trimmed + "\": ";
  if (names.empty()) return absl::UnavailableError(attempt + "no member is known at present");
  return absl::NotFoundError(attempt + "this is neither a HOST:PORT nor one of the nodes " + names);
}

}  // namespace quern::internal
