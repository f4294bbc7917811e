// The Resolver that asks a program's NameResolver. It adds what the rest of the module relies on:
// one answer per lookup, on the executor, in bounded time and size, and with well-formed records.

#ifndef QUERN_GOSSIP_SRC_DISCOVERY_CUSTOM_RESOLVER_H_
#define QUERN_GOSSIP_SRC_DISCOVERY_CUSTOM_RESOLVER_H_

#include <memory>

#include "carrier/resolver.h"
#include "quern/runtime/executor.h"

namespace quern::gossip {

// Returns a resolver that asks `custom`, and `dns` if that answers UNIMPLEMENTED. Destroy it on
// `executor`.
std::unique_ptr<Resolver> NewCustomResolver(std::shared_ptr<NameResolver> custom,
                                            std::unique_ptr<Resolver> dns, Executor& executor);

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_DISCOVERY_CUSTOM_RESOLVER_H_
