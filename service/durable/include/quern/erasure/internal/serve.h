// The roles of a System in the erasures of a cluster. Users never include this header. Thread-safe.

#ifndef QUERN_ERASURE_INTERNAL_SERVE_H_
#define QUERN_ERASURE_INTERNAL_SERVE_H_

namespace quern {
class System;
}

namespace quern::internal {

// Lets a node remove what its datacenter keeps of the grains that others have erased.
void ServeErasures(System& system);

// Makes Erase() fail in a client, which reaches neither parked messages nor copies.
void RefuseErasures(System& system);

}  // namespace quern::internal

#endif  // QUERN_ERASURE_INTERNAL_SERVE_H_
