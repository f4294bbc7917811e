// An EvictionExemption among the dependencies of an actor keeps that actor and its children from
// being evicted. Routers have one, because nothing would spawn their routees again. For the same
// reason, its children restart instead of passivating.

#ifndef QUERN_RUNTIME_SRC_ACTOR_EVICTION_EXEMPTION_H_
#define QUERN_RUNTIME_SRC_ACTOR_EVICTION_EXEMPTION_H_

namespace quern::internal {

struct EvictionExemption {};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_ACTOR_EVICTION_EXEMPTION_H_
