// Built instead of dns_resolver.cc and dns_query.cc if there is no c-ares.

#include "discovery/dns_resolver.h"
#include "quern/support/lifetime.h"

namespace quern::gossip {
namespace {

class MissingResolver final : public Resolver {
 public:
  explicit MissingResolver(Executor& executor) : executor_(executor) {}

  void Lookup(Query, const std::string& name, Done done) override {
    executor_.Post(lifetime_.Guard([name, done = std::move(done)] {
      done(absl::UnavailableError(
          "cannot look up " + name +
          ": names need a Quern that was built with c-ares (libc-ares-dev)"));
    }));
  }

 private:
  Executor& executor_;
  const support::Lifetime lifetime_;
};

}  // namespace

std::unique_ptr<Resolver> NewDnsResolver(DnsOptions, Executor& executor) {
  return std::make_unique<MissingResolver>(executor);
}

}  // namespace quern::gossip
