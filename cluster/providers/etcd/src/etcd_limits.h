// The limits of the etcd provider.

#ifndef QUERN_CLUSTER_SRC_ETCD_LIMITS_H_
#define QUERN_CLUSTER_SRC_ETCD_LIMITS_H_

#include <chrono>
#include <cstddef>
#include <cstdint>

#include "quern/runtime/clock.h"

namespace quern::cluster {

// etcd's default for --max-request-bytes (server/embed/config.go), and the range that a url may
// name instead.
inline constexpr size_t kEtcdRequestBytesDefault = 1536 << 10;
inline constexpr size_t kEtcdRequestBytesMin = 16 << 10;
inline constexpr size_t kEtcdRequestBytesMax = 32 << 20;

// The part of a request that is not the value. A transaction has the key twice.
inline constexpr size_t kEtcdRequestOverheadBytes = 8 << 10;

// The prefix of all keys together with the escaped name of the cluster.
inline constexpr size_t kEtcdRootBytesMax = 1792;

// One message from the server. A page of a list that is larger is requested again with fewer keys.
inline constexpr size_t kEtcdMessageBytesMax = 64 << 20;

// HTTP/2 windows: the bytes that a server may send ahead, per call and per connection.
inline constexpr int32_t kEtcdWindowBytes = 8 << 20;

// Calls sent but not answered, and calls that wait for their turn; further ones are refused unsent.
// With TLS, older servers allow 250 streams per connection, and each watch needs one.
inline constexpr size_t kEtcdInFlightMax = 200;
inline constexpr size_t kEtcdBacklogMax = 65'536;

// How often one call is sent. A write is only repeated if it is guaranteed not to have run.
inline constexpr int kEtcdAttemptsMax = 16;

// Keys per page of a list. The first page is small, because values may be large. The later ones aim
// at kEtcdPageBytes.
inline constexpr size_t kEtcdPageKeysFirst = 32;
inline constexpr size_t kEtcdPageKeysMax = 2000;
inline constexpr size_t kEtcdPageBytes = 2 << 20;

// How often a list starts over because its revision was compacted between two pages.
inline constexpr int kEtcdListRestartsMax = 3;

// A watch resumes only if etcd is at most this many revisions beyond its last event, and else lists again.
inline constexpr int64_t kEtcdResumeRevisionsMax = 16;

// Time limit of the lists that watches and the sweeper make.
inline constexpr Duration kEtcdOwnListTimeout = std::chrono::seconds(60);

// The pause after all endpoints have failed, and before a watch starts again. It doubles, and up to
// a quarter is taken off at random.
inline constexpr Duration kEtcdPauseMin = std::chrono::milliseconds(20);
inline constexpr Duration kEtcdPauseMax = std::chrono::milliseconds(500);

// The silence of an endpoint is counted in ticks, this many per endpoint_timeout.
inline constexpr int kEtcdTicksPerTimeout = 4;
// A connection is tested at least this often, in ticks.
inline constexpr int kEtcdProbeTicks = 10;
// Connecting and logging in may take one endpoint_timeout, and up to this many if no endpoint was
// fast enough.
inline constexpr int kEtcdGreetingTimeoutsMax = 4;
// Logins in a row whose token is refused at once.
inline constexpr int kEtcdLoginsMax = 3;

// Size of a file with certificates, a key or credentials.
inline constexpr size_t kEtcdFileBytesMax = 1 << 20;

// Leases are deleted after this many lease lengths, and at most so many in one sweep.
inline constexpr int kEtcdLeaseAges = 10;
inline constexpr size_t kEtcdSweepDeletesMax = 64;

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_ETCD_LIMITS_H_
