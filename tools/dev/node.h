// One node of a cluster. It keeps its name and its addresses when its process is killed and started
// again. For the main thread.

#ifndef QUERN_TOOLS_DEV_NODE_H_
#define QUERN_TOOLS_DEV_NODE_H_

#include <sys/types.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "quern/runtime/status.h"
#include "tools/dev/console.h"
#include "tools/dev/janitor.h"
#include "tools/dev/plan.h"
#include "tools/dev/port.h"
#include "tools/dev/process.h"
#include "tools/dev/setting.h"

namespace quern::tools::dev {

class Node {
 public:
  enum class State { kStarting, kRunning, kPaused, kKilled, kEnded };

  struct Options {
    NodeName name;
    std::vector<std::string> command;
    Setting setting;         // of its datacenter
    std::string address;     // on which it listens; empty: a free port on loopback
    size_t name_width = 0;   // of the column in front of its output
    uint16_t http_port = 0;  // 0: a free one
  };

  // Reserves the ports, and starts nothing yet. The references must outlive the node.
  static StatusOr<std::unique_ptr<Node>> Create(Options options, Janitor& janitor,
                                                Console& console);

  // Starts the process, which must not exist. Fails as Process::Start().
  Status Start();

  // These do nothing if there is no process.
  void Kill();  // SIGKILL
  void Stop();  // SIGTERM, also for a paused process
  void Signal(int signal);

  // Shows the output, and notices that the process is ready or has ended. Never blocks.
  void Poll();

  // Makes the node ask all others once, which opens its connections to them. Returns true when that
  // is over, with whatever result. Never blocks.
  bool PollConnected();

  State state() const;
  bool has_process() const { return process_ != nullptr; }
  pid_t pid() const { return has_process() ? process_->pid() : 0; }
  int output_fd() const { return has_process() ? process_->output_fd() : -1; }
  const NodeName& name() const { return options_.name; }
  const std::string& address() const { return options_.address; }
  std::string admin_url() const { return "http://" + admin_.address(); }
  // Returns "" unless the program had opened its HTTP port when it was last ready.
  std::string http_url() const { return serves_http_ ? "http://" + http_.address() : ""; }

  // Returns the error for a process that has ended before it was ready, with its last line.
  Status EarlyEnd() const;
  // Returns the error for a process that has not become ready in time.
  Status NotReady() const;

 private:
  Node(Options options, Port admin, Port http, std::optional<Port> listen, Janitor& janitor,
       Console& console);

  Options options_;
  Port admin_;
  const Port http_;
  const std::optional<Port> listen_;
  Janitor& janitor_;
  Console& console_;
  std::unique_ptr<Process> process_;
  bool ready_ = false;
  bool serves_http_ = false;
  bool connected_ = false;
  bool killed_ = false;
  bool stopped_ = false;
  std::string ending_;
  std::string last_line_;
};

using Nodes = std::vector<std::unique_ptr<Node>>;

std::string StateText(Node::State state);

}  // namespace quern::tools::dev

#endif  // QUERN_TOOLS_DEV_NODE_H_
