#include "carrier/address_book.h"

#include <algorithm>
#include <utility>

namespace quern::gossip {
namespace {

constexpr Problem kNameFailed{
    "name_failed",
    "the name that a member advertises cannot be looked up, so its last known address is used; "
    "check that name and the name servers"};

void MoveToFront(const std::string& address, AddressBook::Addresses* addresses) {
  const auto found = std::ranges::find(*addresses, address);
  if (found != addresses->end()) std::rotate(addresses->begin(), found, found + 1);
}

}  // namespace

void AddressBook::Resolve(const MemberAddress& address, Done done) {
  if (!address.NeedsLookup()) return done(Addresses{address.place.ToString()});
  const std::string name = address.ToString();
  if (entries_.size() >= limits::kNamesMax && !entries_.contains(name)) MakeRoom();
  Entry& entry = entries_[name];
  if (entry.expires_at <= clock_.Now()) LookUp(address, entry);
  if (!entry.addresses.empty()) return done(entry.addresses);
  if (!entry.looking) return done(absl::NotFoundError("the last lookup of its name has failed"));
  if (entry.waiters.size() >= limits::kNameWaitersMax) {
    return done(absl::ResourceExhaustedError("too many packets wait for the lookup of its name"));
  }
  entry.waiters.push_back(std::move(done));
}

void AddressBook::Prefer(const MemberAddress& address, const std::string& reached) {
  const auto found = entries_.find(address.ToString());
  if (found != entries_.end()) MoveToFront(reached, &found->second.addresses);
}

void AddressBook::Doubt(const MemberAddress& address) {
  const auto found = entries_.find(address.ToString());
  if (found == entries_.end() || clock_.Now() - found->second.asked_at < limits::kNameTtlMin)
    return;
  LookUp(address, found->second);
}

void AddressBook::Stop() {
  lifetime_.End();
  entries_.clear();
}

void AddressBook::LookUp(const MemberAddress& address, Entry& entry) {
  if (std::exchange(entry.looking, true)) return;
  entry.asked_at = clock_.Now();
  Expand(address, resolver_,
         lifetime_.Guard([this, name = address.ToString()](StatusOr<Expansion> answer) {
           OnAnswer(name, std::move(answer));
         }));
}

void AddressBook::OnAnswer(const std::string& name, StatusOr<Expansion> answer) {
  Entry& entry = entries_[name];
  entry.looking = false;
  const Duration ttl = answer.ok() ? answer->ttl : Duration::zero();
  entry.expires_at =
      TimeAfter(clock_.Now(), std::clamp(ttl, limits::kNameTtlMin, limits::kNameTtlMax));
  if (answer.ok()) {
    if (!entry.addresses.empty()) MoveToFront(entry.addresses.front(), &answer->addresses);
    entry.addresses = std::move(answer->addresses);
    entry.addresses.resize(std::min(entry.addresses.size(), limits::kNameAddressesMax));
  } else {
    problems_.ReportOf(name, kNameFailed, std::string(answer.status().message()));
  }
  const StatusOr<Addresses> result =
      answer.ok() ? StatusOr<Addresses>(entry.addresses) : answer.status();
  for (const Done& done : std::exchange(entry.waiters, {})) done(result);
}

// An entry with a lookup under way stays. The resolver bounds their number.
void AddressBook::MakeRoom() {
  const auto first = std::ranges::min_element(entries_, {}, [](const auto& entry) {
    return entry.second.looking ? kNever : entry.second.expires_at;
  });
  if (!first->second.looking) entries_.erase(first);
}

}  // namespace quern::gossip
