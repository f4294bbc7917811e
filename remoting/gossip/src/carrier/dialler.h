// A Dialler opens links to members. It tries each address of a name in turn, and remembers routes: a
// member that was joined at another address than it advertises, such as the end of a tunnel, is
// reached by way of that address until the advertised one answers.
//
// Executor only. No callback runs inside a method, or after Stop().

#ifndef QUERN_GOSSIP_SRC_CARRIER_DIALLER_H_
#define QUERN_GOSSIP_SRC_CARRIER_DIALLER_H_

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "carrier/address_book.h"
#include "carrier/carrier.h"
#include "quern/remoting/internal/link.h"
#include "quern/support/lifetime.h"

namespace quern::gossip {

class Dialler {
 public:
  using Probed = std::function<void(remoting::ProbeResult)>;

  struct Parts {
    remoting::Network& network;
    Executor& executor;
    const Clock& clock;
    AddressBook& book;
    ProblemLog& problems;
    Duration connect_timeout;
  };

  explicit Dialler(const Parts& parts) : parts_(parts) {}

  // Opens a link.
  //   UNAVAILABLE          The peer cannot be reached, or refuses.
  //   ALREADY_EXISTS       The peer is this member.
  //   FAILED_PRECONDITION  The peer is another process with the id of this member.
  void Dial(const Peer& peer, remoting::Links::Dialled done);

  // Has the contract of Carrier::Probe(). The proof of an end needs all addresses of the peer.
  void Probe(const Peer& peer, Duration timeout, Probed done);

  // Returns true if the member is reached by way of another address, which carries no datagrams.
  bool HasRoute(const remoting::ProcessId& member);

  void Stop() { lifetime_.End(); }

 private:
  struct Route {
    std::string via;
    std::string advertised;
    Time checked_at;
  };
  struct Attempt;

  void Resolve(const std::string& address, AddressBook::Done done);
  void AddRoute(const Peer& peer, StatusOr<AddressBook::Addresses>* addresses) const;
  void TryNext(const std::shared_ptr<Attempt>& attempt);
  void OnReached(const Attempt& attempt, const remoting::NodeIdentity& member);
  void OnFailed(const std::shared_ptr<Attempt>& attempt);
  void ProbeAll(const Peer& peer, const StatusOr<AddressBook::Addresses>& addresses,
                Duration timeout, const Probed& done);
  void Check(const remoting::ProcessId& member, Route& route);
  uint64_t SelfConnections() const;

  const Parts parts_;
  std::map<remoting::ProcessId, Route> routes_;
  support::Lifetime lifetime_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_CARRIER_DIALLER_H_
