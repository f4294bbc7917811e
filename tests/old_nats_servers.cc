// Linked into every program of the tests. They kill processes, not machines, so their nodes accept a
// nats-server that can lose writes in a power failure, such as Debian's. A test of the refusal sets the
// variable itself, or does not read the environment.

#include <cstdlib>

namespace {

// NOLINTNEXTLINE(concurrency-mt-unsafe): no thread runs yet
[[maybe_unused]] const int kAllowsOldNatsServer = setenv("QUERN_ALLOW_OLD_NATS_SERVER", "yes", 0);

}  // namespace
