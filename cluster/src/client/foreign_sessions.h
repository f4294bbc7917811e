// The sessions of a client with the nodes that it uses outside its view, which are mostly those of other
// datacenters. A node cannot dial a client. So the client keeps both lanes open, and the node can
// watch its actors, send to them and report the end of its own, also after a broken connection.
//
// No view tells the client when such a node is gone, so it stops dialling after a long absence.
//
// Executor only, except for OnMessageTo(). The executor must be stopped before this object is
// destroyed.

#ifndef QUERN_CLUSTER_SRC_CLIENT_FOREIGN_SESSIONS_H_
#define QUERN_CLUSTER_SRC_CLIENT_FOREIGN_SESSIONS_H_

#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "actors/absences.h"
#include "member/node_context.h"

namespace quern::cluster {

class ForeignSessions {
 public:
  // The context must outlive this object.
  explicit ForeignSessions(NodeContext& context);

  // Keeps a session with the node, unless it is a member.
  void Keep(const remoting::PeerAddress& node);

  // Calls Keep() for the node of an actor. Thread-safe.
  void OnMessageTo(std::string_view actor_address);

  void OnSessionUp(const remoting::NodeIdentity& node);
  void OnSessionDown(const remoting::ProcessId& process);

 private:
  bool IsMember(const remoting::ProcessId& process) const;
  void GiveUp(const remoting::ProcessId& process);

  NodeContext& context_;
  std::set<remoting::ProcessId> kept_;
  std::set<remoting::ProcessId> connected_;  // members, too
  Absences absences_;

  absl::Mutex mutex_;
  // The processes that OnMessageTo() has lately passed on, so that most messages post nothing.
  std::set<std::string, std::less<>> noted_ ABSL_GUARDED_BY(mutex_);
  // The hashes of most of them, so that senders share no lock. Written under the mutex; 0 is none.
  std::array<std::atomic<uint64_t>, 1024> noted_hashes_{};
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_CLIENT_FOREIGN_SESSIONS_H_
