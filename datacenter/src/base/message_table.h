// The handlers for the system messages of the datacenter layer, by their types.
//
//   messages.Handle<v1::HomesChanged>(Senders::kMembers, [this](auto& from, auto& hint, auto& reply) {..});
//
// Executor only.

#ifndef QUERN_DATACENTER_SRC_BASE_MESSAGE_TABLE_H_
#define QUERN_DATACENTER_SRC_BASE_MESSAGE_TABLE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "quern/cluster/protocol_message.h"
#include "quern/remoting/network.h"

namespace quern::datacenter {

// Says which processes may send a message.
enum class Senders : uint8_t {
  kMembers,  // of this datacenter
  kNodes,    // of any datacenter
  kAll,      // clients, too
};

class MessageTable {
 public:
  using Reply = remoting::NetworkHandler::ReplySystem;

  explicit MessageTable(std::string datacenter) : datacenter_(std::move(datacenter)) {}

  // Sets the handler of a type. Its `reply` is never empty, and does nothing for a one-way message.
  template <typename M>
  void Handle(
      Senders senders,
      std::function<void(const remoting::NodeIdentity& from, const M&, const Reply&)> handle) {
    auto parse = [handle = std::move(handle)](const remoting::NodeIdentity& from,
                                              const remoting::SystemBody& body,
                                              const Reply& reply) {
      const StatusOr<M> message = cluster::Unpack<M>(body);
      message.ok() ? handle(from, *message, reply) : reply(message.status());
    };
    entries_[std::string(M::descriptor()->full_name())] = {senders, std::move(parse)};
  }

  // Returns false if the type has no handler for this sender.
  bool Dispatch(const remoting::NodeIdentity& from, const remoting::SystemBody& body,
                const Reply& reply) const {
    const auto found = entries_.find(body.type);
    if (found == entries_.end() || found->second.senders < CircleOf(from)) return false;
    const Reply ignore = [](const StatusOr<remoting::SystemBody>&) {};
    found->second.handle(from, body, reply ? reply : ignore);
    return true;
  }

 private:
  struct Entry {
    Senders senders = Senders::kMembers;
    std::function<void(const remoting::NodeIdentity&, const remoting::SystemBody&, const Reply&)>
        handle;
  };

  Senders CircleOf(const remoting::NodeIdentity& from) const {
    if (from.role != remoting::NodeRole::kNode) return Senders::kAll;
    return from.datacenter == datacenter_ ? Senders::kMembers : Senders::kNodes;
  }

  const std::string datacenter_;
  std::map<std::string, Entry, std::less<>> entries_;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_BASE_MESSAGE_TABLE_H_
