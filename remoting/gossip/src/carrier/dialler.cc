#include "carrier/dialler.h"

#include <algorithm>
#include <utility>

namespace quern::gossip {
namespace {

using remoting::ProbeResult;
using Addresses = AddressBook::Addresses;

bool HasId(const Peer& peer) { return peer.process_id != remoting::ProcessId{}; }

// Combines the results of two addresses of one member. The one that proves less about its end wins.
ProbeResult Combined(ProbeResult a, ProbeResult b) {
  for (const ProbeResult result :
       {ProbeResult::kSameProcess, ProbeResult::kInconclusive, ProbeResult::kOtherProcess}) {
    if (a == result || b == result) return result;
  }
  return ProbeResult::kRefused;
}

}  // namespace

// One call of Dial(). Its callbacks share it.
struct Dialler::Attempt {
  const std::string& address() const { return addresses[next - 1]; }

  Peer peer;
  remoting::Links::Dialled done;
  Addresses addresses{};
  size_t next = 0;
  Status failure{};
  uint64_t self_connections = 0;  // before the present dial
};

void Dialler::Resolve(const std::string& address, AddressBook::Done done) {
  const StatusOr<MemberAddress> parsed = MemberAddress::Parse(address, 0);
  if (!parsed.ok()) return done(parsed.status());
  parts_.book.Resolve(*parsed, std::move(done));
}

void Dialler::AddRoute(const Peer& peer, StatusOr<Addresses>* addresses) const {
  const auto route = routes_.find(peer.process_id);
  if (route == routes_.end()) return;
  if (!addresses->ok()) *addresses = Addresses();
  (*addresses)->insert((*addresses)->begin(), route->second.via);
}

void Dialler::Dial(const Peer& peer, remoting::Links::Dialled done) {
  const auto attempt = std::make_shared<Attempt>(Attempt{.peer = peer, .done = std::move(done)});
  Resolve(peer.address, [this, attempt](StatusOr<Addresses> addresses) {
    AddRoute(attempt->peer, &addresses);
    if (addresses.ok()) {
      attempt->addresses = *std::move(addresses);
    } else {
      attempt->failure = absl::UnavailableError("cannot reach " + attempt->peer.address + ": " +
                                                std::string(addresses.status().message()));
    }
    parts_.executor.Post(lifetime_.Guard([this, attempt] { TryNext(attempt); }));
  });
}

void Dialler::TryNext(const std::shared_ptr<Attempt>& attempt) {
  if (attempt->next == attempt->addresses.size()) {
    if (const auto name = MemberAddress::Parse(attempt->peer.address, 0); name.ok()) {
      parts_.book.Doubt(*name);
    }
    return attempt->done(attempt->failure);
  }
  ++attempt->next;
  attempt->self_connections = SelfConnections();
  parts_.network.links()->Dial(
      {attempt->address(), attempt->peer.process_id},
      lifetime_.Guard([this, attempt](StatusOr<std::unique_ptr<remoting::Link>> link) {
        if (!link.ok()) {
          attempt->failure = link.status();
          return OnFailed(attempt);
        }
        OnReached(*attempt, (*link)->peer());
        attempt->done(std::move(link));
      }));
}

// The Network counts each end of a connection at which it meets its own id. So it has counted two if
// it has dialled itself, and one if it has dialled a twin. Another dial may have counted as well, so a
// probe has to confirm the id.
void Dialler::OnFailed(const std::shared_ptr<Attempt>& attempt) {
  const uint64_t ends = SelfConnections() - attempt->self_connections;
  if (ends == 0) return TryNext(attempt);
  parts_.network.Probe(
      {attempt->address(), parts_.network.identity().process_id}, parts_.connect_timeout,
      lifetime_.Guard([this, attempt, ends](ProbeResult result) {
        if (result != ProbeResult::kSameProcess) return TryNext(attempt);
        if (ends == 1) {
          parts_.problems.Report(kTwin, attempt->address());
          attempt->failure =
              absl::FailedPreconditionError(attempt->address() + ": " + std::string(kTwin.message));
        } else if (!HasId(attempt->peer)) {
          attempt->failure =
              absl::AlreadyExistsError(attempt->address() + " is the address of this member");
        }
        TryNext(attempt);
      }));
}

uint64_t Dialler::SelfConnections() const {
  return parts_.network.stats().closed[remoting::CloseReason::kSelfConnection];
}

void Dialler::OnReached(const Attempt& attempt, const remoting::NodeIdentity& member) {
  if (const auto name = MemberAddress::Parse(attempt.peer.address, 0); name.ok()) {
    parts_.book.Prefer(*name, attempt.address());
  }
  if (HasId(attempt.peer)) {
    const auto route = routes_.find(member.process_id);
    if (route != routes_.end() && route->second.via != attempt.address()) routes_.erase(route);
    return;
  }
  const StatusOr<MemberAddress> advertised = MemberAddress::Parse(member.advertised_address, 0);
  if (!advertised.ok() || advertised->place.ToString() == attempt.address()) return;
  if (routes_.size() >= limits::kRoutesMax) {
    routes_.erase(std::ranges::min_element(
        routes_, {}, [](const auto& each) { return each.second.checked_at; }));
  }
  Route& route = routes_[member.process_id];
  route.via = attempt.address();
  route.advertised = member.advertised_address;
  Check(member.process_id, route);
}

bool Dialler::HasRoute(const remoting::ProcessId& member) {
  const auto route = routes_.find(member);
  if (route == routes_.end()) return false;
  if (parts_.clock.Now() - route->second.checked_at >= limits::kRouteCheckPeriod) {
    Check(member, route->second);
  }
  return true;
}

// Forgets the route if the member answers at the address that it advertises.
void Dialler::Check(const remoting::ProcessId& member, Route& route) {
  route.checked_at = parts_.clock.Now();
  Resolve(route.advertised, [this, peer = Peer{route.advertised, member}](const auto& addresses) {
    ProbeAll(peer, addresses, parts_.connect_timeout, [this, peer](ProbeResult result) {
      if (result == ProbeResult::kSameProcess) routes_.erase(peer.process_id);
    });
  });
}

void Dialler::Probe(const Peer& peer, Duration timeout, Probed done) {
  Resolve(peer.address,
          [this, peer, timeout, done = std::move(done)](StatusOr<Addresses> addresses) {
            AddRoute(peer, &addresses);
            ProbeAll(peer, addresses, timeout, done);
          });
}

void Dialler::ProbeAll(const Peer& peer, const StatusOr<Addresses>& addresses, Duration timeout,
                       const Probed& done) {
  if (!addresses.ok()) {
    return parts_.executor.Post(lifetime_.Guard([done] { done(ProbeResult::kInconclusive); }));
  }
  struct Tally {
    size_t outstanding;
    ProbeResult result = ProbeResult::kRefused;
  };
  const auto tally = std::make_shared<Tally>(Tally{.outstanding = addresses->size()});
  const StatusOr<MemberAddress> name = MemberAddress::Parse(peer.address, 0);
  for (const std::string& address : *addresses) {
    parts_.network.Probe({address, peer.process_id}, timeout,
                         lifetime_.Guard([this, tally, name, address, done](ProbeResult result) {
                           if (name.ok() && result == ProbeResult::kSameProcess)
                             parts_.book.Prefer(*name, address);
                           tally->result = Combined(tally->result, result);
                           if (--tally->outstanding == 0) done(tally->result);
                         }));
  }
}

}  // namespace quern::gossip
