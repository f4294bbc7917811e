// Everything that the admin port knows of its own node. Its members are thread-safe.

#ifndef QUERN_ADMIN_SRC_LOCAL_LOCAL_NODE_H_
#define QUERN_ADMIN_SRC_LOCAL_LOCAL_NODE_H_

#include <string>
#include <utility>

#include "local/given_up_actors.h"
#include "local/health.h"
#include "local/timeline.h"
#include "local/waiting_work.h"
#include "quern/admin/server.h"
#include "quern/runtime/inspection.h"
#include "quern/runtime/system.h"

namespace quern::admin {

struct LocalNode {
  LocalNode(System& its_system, Host& its_host, NodeFacts its_facts, bool is_writable)
      : system(its_system), host(its_host), facts(std::move(its_facts)), writable(is_writable) {}

  System& system;
  Host& host;
  const NodeFacts facts;
  const bool writable;
  const std::string name = FullName(facts.datacenter, facts.node);
  Inspector& inspector = system.Service<Inspector>();
  Health health{system, host, facts};
  Timeline timeline{system, facts};
  GivenUpActors given_up{system};
  WaitingWork waiting_work{system, facts};
};

}  // namespace quern::admin

#endif  // QUERN_ADMIN_SRC_LOCAL_LOCAL_NODE_H_
