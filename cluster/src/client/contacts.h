// The nodes that a client asks where grains are and which members the cluster has.
//
//   contacts.Call(LocateRequestFor(id, {}), deadline, [](const auto& answer) { .. });
//
// One node is asked after the other until one answers. A node that does not is left out for a
// while, unless all others have failed as well. Nodes that the program has named are asked first;
// the members of the cluster are for the time when none of those answers.
//
// The named nodes may belong to several datacenters, which have views of their own. The client
// belongs to one at a time, because some kinds have a grain of the same key in each. It begins with
// the one that answers first, changes when no node of its own answers, and returns to the first one
// when that answers again. A view's hash_seed identifies its datacenter, until that begins
// again on an empty control plane. Then the first one is recognised by its named nodes.
//
// A datacenter that lacks the global control plane counts as one that does not answer, unless all others
// lack it too.
//
// Requests may arrive more than once, so they must be repeatable. Executor only.

#ifndef QUERN_CLUSTER_SRC_CLIENT_CONTACTS_H_
#define QUERN_CLUSTER_SRC_CLIENT_CONTACTS_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "quern/cluster/client.h"
#include "quern/cluster/view.h"
#include "quern/remoting/network.h"

namespace quern::cluster {

class Contacts {
 public:
  using Done = std::function<void(StatusOr<remoting::SystemBody>)>;
  // Sends a request to a node, as Network::CallSystem().
  using Send = std::function<void(const remoting::PeerAddress& to, remoting::SystemBody body,
                                  Duration timeout, Done done)>;

  // Uses the nodes, the balance, the clock and the random numbers of `options`, which must outlive
  // this object.
  Contacts(const ClientOptions& options, Send send);

  // Asks the nodes of the client's datacenter. Calls `done` with the first answer other than
  // UNAVAILABLE, ABORTED and DEADLINE_EXCEEDED, or with:
  //   UNAVAILABLE  No node has answered, and the message names all that were asked, with the
  //                reasons; or a node has answered that another datacenter is unavailable.
  void Call(remoting::SystemBody body, Time deadline, Done done);

  // Updates view(). The nodes of the client's datacenter have `patience` to answer, and then the
  // others have as long. Fails like Call().
  void FetchView(Duration patience, std::function<void(const Status&)> done);

  // Notes that the client's session with a node has begun or ended.
  void SetConnected(const remoting::ProcessId& process, bool is_connected);
  const std::set<remoting::ProcessId>& connected() const { return connected_; }

  // Returns true if the client has a session with no member of view(). A node that answers then may
  // belong to a cluster that began again from a backup, so its view counts even if it is older.
  bool HasLostMembers() const;

  // Returns the newest view of the client's datacenter; null before the first.
  const ViewPtr& view() const { return view_; }

  // Asks no further node. Must be called before the network is stopped, because that fails the
  // waiting requests.
  void Stop() { stopped_ = true; }
  bool stopped() const { return stopped_; }

 private:
  struct Contact {
    remoting::PeerAddress peer;  // with the process id, if it is a member
    bool is_given = false;       // by the program
    bool was_in_first = false;   // it has belonged to the first datacenter
    int unanswered = 0;
    uint64_t last_turn = 0;
    Time left_out_until = Time::min();
    std::optional<uint64_t> seed;  // of its datacenter's view; nothing until that is known
    Duration change_after{};       // as ReadChangeAfter() of its last answer
    Time better_since = kNever;  // it has the global control plane, and the own datacenter has not
  };
  using ContactPtr = std::shared_ptr<Contact>;  // shared with requests that outlive its membership
  using Filter = std::function<bool(const Contact&)>;
  using Wanted = std::function<bool(Contact&, const View&)>;
  struct Attempt;

  using Rank = std::tuple<bool, bool, uint64_t, uint64_t>;  // the lowest one is asked
  Rank RankOf(const Contact& contact, Time now) const;
  bool IsOwn(const Contact& contact) const;
  ContactPtr Choose(const Attempt& attempt) const;
  void Start(Attempt attempt);
  void Next(const std::shared_ptr<Attempt>& attempt);
  void OnAnswer(const std::shared_ptr<Attempt>& attempt, const ContactPtr& contact,
                StatusOr<remoting::SystemBody> answer);
  // Asks the contacts that pass `among` for their views, until one has a view that `wanted` accepts.
  void AskForView(Filter among, Wanted wanted, Duration patience,
                  std::function<void(const Status&)> done);
  void ProbeOthers();
  void SeekGlobalPlane();
  void NoteSeed(Contact& contact, uint64_t seed) const;
  void Learn(const ViewPtr& view);

  const ClientOptions& options_;
  const Send send_;
  std::vector<ContactPtr> contacts_;
  std::set<remoting::ProcessId> connected_;
  ViewPtr view_;
  uint64_t first_seed_ = 0;  // of the datacenter that answered first
  Duration change_after_{};  // of the latest answer of the own datacenter
  uint64_t turns_ = 0;
  bool stopped_ = false;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_CLIENT_CONTACTS_H_
