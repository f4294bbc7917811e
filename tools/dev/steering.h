// Executes the steering commands inside the launcher. For the main thread.

#ifndef QUERN_TOOLS_DEV_STEERING_H_
#define QUERN_TOOLS_DEV_STEERING_H_

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "quern/runtime/status.h"
#include "tools/dev/console.h"
#include "tools/dev/control.h"
#include "tools/dev/node.h"
#include "tools/dev/plan.h"
#include "tools/dev/sites.h"

namespace quern::tools::dev {

// Returns the answer to a command once it has had its effect. Never blocks.
using Outcome = std::function<std::optional<Answer>()>;

class Steering {
 public:
  // The references must outlive this object and its outcomes.
  Steering(const Plan& plan, Sites& sites, Nodes& nodes, Console& console)
      : plan_(plan), sites_(sites), nodes_(nodes), console_(console) {}

  // Begins a command. If one of the names is wrong, it changes nothing.
  //   status, status-json
  //   kill, stop, start, restart,  with names of nodes or datacenters
  //   pause, resume
  //   partition, heal              with names of datacenters or kGlobal
  //   setting                      with at most one datacenter; the answer is a Setting as packed
  //                                words: the folder, then names and values in turns
  Outcome Begin(const std::string& command, const std::vector<std::string>& names);

 private:
  StatusOr<Outcome> Dispatch(const std::string& command, const std::vector<std::string>& names);
  StatusOr<Outcome> Kill(const std::vector<Node*>& nodes);
  StatusOr<Outcome> Start(const std::vector<Node*>& nodes);
  Outcome Stop(const std::vector<Node*>& nodes);
  Outcome Restart(const std::vector<Node*>& nodes);
  StatusOr<Outcome> Pause(const std::vector<Node*>& nodes, bool pause);
  StatusOr<Outcome> Partition(const std::vector<std::string>& names, bool cut);
  StatusOr<Outcome> SettingOf(const std::vector<std::string>& names) const;

  // Returns the nodes that `names` stand for, each once.
  StatusOr<std::vector<Node*>> FindNodes(const std::vector<std::string>& names) const;

  // Returns the state of each node as an answer, which it also shows on the console.
  Answer Announce(const std::vector<Node*>& nodes);
  Answer Announce(const std::vector<std::string>& lines);

  const Plan& plan_;
  Sites& sites_;
  Nodes& nodes_;
  Console& console_;
};

}  // namespace quern::tools::dev

#endif  // QUERN_TOOLS_DEV_STEERING_H_
