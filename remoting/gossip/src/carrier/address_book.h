// The current addresses of members that advertise a name. Only the first use of a name waits for DNS.
// Later ones get the last answer at once, and start a lookup in the background if it has expired, so
// a name server that stalls or fails cannot make a member look dead (RFC 8767 serves stale data for
// the same reason).
//
// Executor only.

#ifndef QUERN_GOSSIP_SRC_CARRIER_ADDRESS_BOOK_H_
#define QUERN_GOSSIP_SRC_CARRIER_ADDRESS_BOOK_H_

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "carrier/expansion.h"
#include "carrier/problem_log.h"
#include "quern/support/lifetime.h"

namespace quern::gossip {

class AddressBook {
 public:
  using Addresses = std::vector<std::string>;
  using Done = std::function<void(StatusOr<Addresses>)>;

  AddressBook(Resolver& resolver, const Clock& clock, ProblemLog& problems)
      : resolver_(resolver), clock_(clock), problems_(problems) {}

  // Calls `done` with at least one address to dial, the best one first. It does so inside this call,
  // unless the name has never been resolved. Fails as Expand().
  void Resolve(const MemberAddress& address, Done done);

  // Moves `reached` to the front of the addresses of that name.
  void Prefer(const MemberAddress& address, const std::string& reached);

  // Starts a lookup ahead of time, because the addresses of that name have failed.
  void Doubt(const MemberAddress& address);

  void Stop();

 private:
  struct Entry {
    Addresses addresses{};
    Time asked_at{};
    Time expires_at{};
    bool looking = false;
    std::vector<Done> waiters{};
  };

  void LookUp(const MemberAddress& address, Entry& entry);
  void OnAnswer(const std::string& name, StatusOr<Expansion> answer);
  void MakeRoom();

  Resolver& resolver_;
  const Clock& clock_;
  ProblemLog& problems_;
  std::map<std::string, Entry> entries_;
  support::Lifetime lifetime_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_CARRIER_ADDRESS_BOOK_H_
