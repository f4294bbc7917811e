// Applies SecurityOptions::client_rules to one operation. A pure function.

#ifndef QUERN_REMOTING_INTERNAL_CLIENT_RULE_CHECK_H_
#define QUERN_REMOTING_INTERNAL_CLIENT_RULE_CHECK_H_

#include <span>
#include <string_view>

#include "quern/remoting/security.h"
#include "quern/runtime/status.h"

namespace quern::remoting {

struct ClientOperation {
  std::string_view role;  // empty for a node, which may do everything
  std::string_view operation;
  std::string_view kind;
};

// PERMISSION_DENIED names the rule that would allow it.
Status CheckClientRules(std::span<const ClientRule> rules, const ClientOperation& wanted);

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_INTERNAL_CLIENT_RULE_CHECK_H_
