// A Resolver that answers from a table, for tests.

#ifndef QUERN_TESTS_GOSSIP_CARRIER_FAKE_RESOLVER_H_
#define QUERN_TESTS_GOSSIP_CARRIER_FAKE_RESOLVER_H_

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "carrier/resolver.h"
#include "quern/runtime/executor.h"

namespace quern::gossip {

class FakeResolver final : public Resolver {
 public:
  static constexpr Duration kTtl = std::chrono::seconds(5);
  static constexpr Duration kTimeout = std::chrono::seconds(5);

  explicit FakeResolver(Executor& executor) : executor_(executor) {}

  void Lookup(Query, const std::string& name, Done done) override {
    ++lookups;
    StatusOr<DnsAnswer> answer = absl::NotFoundError("cannot look up " + name);
    if (records.contains(name)) answer = DnsAnswer{records[name], kTtl};
    if (stalls.contains(name)) answer = absl::DeadlineExceededError("no answer for " + name);
    executor_.PostAfter(stalls.contains(name) ? kTimeout : Duration::zero(),
                        [done = std::move(done), answer] { done(answer); });
  }

  std::map<std::string, std::vector<DnsRecord>> records;
  std::set<std::string> stalls;
  int lookups = 0;

 private:
  Executor& executor_;
};

}  // namespace quern::gossip

#endif  // QUERN_TESTS_GOSSIP_CARRIER_FAKE_RESOLVER_H_
