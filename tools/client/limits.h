// The limits of the program `quern` as a client of admin ports (docs/reference/cli.md).

#ifndef QUERN_TOOLS_CLIENT_LIMITS_H_
#define QUERN_TOOLS_CLIENT_LIMITS_H_

#include <chrono>
#include <cstddef>

namespace quern::tools {

// A longer answer is refused.
inline constexpr size_t kAnswerBytesMax = 16 << 20;

// A node counts as hanging if its answer is this much later than the timeout of the request.
inline constexpr std::chrono::milliseconds kAnswerGrace = std::chrono::seconds(3);

// If several nodes run on this machine, each gets this long to show that it answers. If none does, each
// gets kAnswerGrace.
inline constexpr std::chrono::milliseconds kNodeProbeTimeout = std::chrono::milliseconds(100);

// The search for a node tries at most so many sockets of one cluster.
inline constexpr size_t kLocalNodesMax = 8;

// A table or a JSON document has at most so many rows. `--output jsonl` has no limit.
inline constexpr int kListRowsMax = 1'000'000;

// The completion of a name in a shell waits at most this long for each answer.
inline constexpr std::chrono::milliseconds kCompletionTimeout = std::chrono::seconds(1);

}  // namespace quern::tools

#endif  // QUERN_TOOLS_CLIENT_LIMITS_H_
