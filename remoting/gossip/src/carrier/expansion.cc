#include "carrier/expansion.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "carrier/carrier_limits.h"

namespace quern::gossip {
namespace {

using Done = std::function<void(StatusOr<Expansion>)>;

StatusOr<Expansion> WithPort(const StatusOr<DnsAnswer>& answer, uint16_t port) {
  if (!answer.ok()) return answer.status();
  Expansion expansion{.addresses = {}, .ttl = answer->ttl, .omitted = answer->omitted};
  for (const DnsRecord& record : answer->records) {
    const bool is_ipv6 = record.host.find(':') != std::string::npos;
    expansion.addresses.push_back((is_ipv6 ? "[" + record.host + "]" : record.host) + ":" +
                                  std::to_string(port));
  }
  return expansion;
}

// The lookups of the targets of SRV records. Their callbacks share it.
struct TargetLookups {
  void Finish() {
    for (const StatusOr<Expansion>& target : targets) {
      if (!target.ok()) continue;
      whole.addresses.insert(whole.addresses.end(), target->addresses.begin(),
                             target->addresses.end());
      whole.ttl = std::min(whole.ttl, target->ttl);
      whole.omitted += target->omitted;
    }
    if (whole.addresses.empty()) return done(targets.front().status());
    done(std::move(whole));
  }

  Expansion whole;
  std::vector<StatusOr<Expansion>> targets;  // in the order of the records
  size_t outstanding = 0;
  Done done;
};

void ExpandTargets(const DnsAnswer& services, Resolver& resolver, Done done) {
  const size_t count = std::min(services.records.size(), limits::kServiceTargetsMax);
  const auto lookups = std::make_shared<TargetLookups>();
  lookups->whole.ttl = services.ttl;
  lookups->whole.omitted = services.omitted + services.records.size() - count;
  lookups->targets.resize(count);
  lookups->outstanding = count;
  lookups->done = std::move(done);
  for (size_t i = 0; i < count; ++i) {
    resolver.Lookup(Resolver::Query::kAddresses, services.records[i].host,
                    [lookups, i, port = services.records[i].port](StatusOr<DnsAnswer> answer) {
                      lookups->targets[i] = WithPort(answer, port);
                      if (--lookups->outstanding == 0) lookups->Finish();
                    });
  }
}

// A WebSocket keeps its host, for which its certificate is made, and takes only the ports.
Expansion UrlsOf(remoting::Address url, const DnsAnswer& services) {
  Expansion expansion{.addresses = {}, .ttl = services.ttl, .omitted = services.omitted};
  for (const DnsRecord& record : services.records) {
    url.port = record.port;
    if (std::ranges::count(expansion.addresses, url.ToString()) == 0) {
      expansion.addresses.push_back(url.ToString());
    }
  }
  return expansion;
}

}  // namespace

void Expand(const MemberAddress& address, Resolver& resolver, Done done) {
  const auto query = address.is_service ? Resolver::Query::kServices : Resolver::Query::kAddresses;
  resolver.Lookup(query, address.place.host,
                  [address, &resolver, done = std::move(done)](StatusOr<DnsAnswer> answer) {
                    if (!answer.ok()) return done(answer.status());
                    if (!address.is_service) return done(WithPort(answer, address.place.port));
                    if (address.IsStreamByNature()) return done(UrlsOf(address.place, *answer));
                    ExpandTargets(*answer, resolver, done);
                  });
}

}  // namespace quern::gossip
