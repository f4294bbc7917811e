// Decides what clients of this node may do (SecurityOptions::client_rules). A peer with a node's key
// or certificate may do everything. Without keys and certificates no role is known, and clients may
// do everything as well.
//
//   if (Status allowed = rules.Check(from, "ask", "cart"); !allowed.ok()) return reply(allowed);
//
// Immutable. Thread-safe.

#ifndef QUERN_CLUSTER_SRC_NODE_CLIENT_RULES_H_
#define QUERN_CLUSTER_SRC_NODE_CLIENT_RULES_H_

#include <string_view>
#include <vector>

#include "quern/cluster/view.h"
#include "quern/remoting/network.h"
#include "quern/remoting/security.h"
#include "quern/runtime/status.h"

namespace quern::cluster {

class ClientRules {
 public:
  explicit ClientRules(const remoting::SecurityOptions& security)
      : enforced_(security.on()), rules_(security.client_rules) {}

  // PERMISSION_DENIED names the rule that would allow it.
  Status Check(const remoting::NodeIdentity& from, std::string_view operation,
               std::string_view kind) const;

  // Check a message to a grain or actor, and one to the node itself: to locate a grain, or to find,
  // spawn, stop or watch an actor. Requests that name an actor but no kind need a rule for all
  // kinds.
  Status CheckUser(const remoting::NodeIdentity& from, const remoting::UserMessage& message,
                   bool is_ask) const;
  Status CheckSystem(const remoting::NodeIdentity& from, const remoting::SystemBody& body) const;

  // Returns true if a message may be delivered, and takes out what a client cannot claim. Otherwise
  // logs the refusal, and answers with it.
  bool Admit(const remoting::NodeIdentity& from, remoting::UserMessage& message,
             remoting::Replier& replier, Logger& logger) const {
    const bool is_node = from.role == remoting::NodeRole::kNode && from.client_role.empty();
    return is_node || AdmitClient(from, message, replier, logger);
  }

  // Refuses a client that names the process id of a member. `view` may be null.
  static Status CheckId(const remoting::NodeIdentity& peer, const View* view);

 private:
  bool AdmitClient(const remoting::NodeIdentity& from, remoting::UserMessage& message,
                   remoting::Replier& replier, Logger& logger) const;

  const bool enforced_;
  const std::vector<remoting::ClientRule> rules_;
};

void LogRefusal(Logger& logger, const remoting::NodeIdentity& client, const Status& why);

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_CLIENT_RULES_H_
