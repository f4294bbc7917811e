// A storm sends values through one channel of a simulated cluster, while processes are killed, paused,
// cut off and replaced. It then compares each receipt with what the receivers have got.

#ifndef QUERN_TESTS_CHANNEL_WIRE_STORM_H_
#define QUERN_TESTS_CHANNEL_WIRE_STORM_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace quern::channel {

struct StormReport {
  void Add(const StormReport& other);
  std::string ToString() const;

  size_t values = 0;
  std::array<size_t, 5> outcomes{};  // by SendOutcome
  size_t redelivered = 0;
  size_t kills = 0;
  size_t cuts = 0;                    // partitions, blocked directions and pauses
  std::vector<std::string> broken{};  // the first promises that did not hold
};

// Twelve seeds in a row cover each delivery mode with each choice of the receiver.
StormReport RunStorm(uint64_t seed, size_t values);

}  // namespace quern::channel

#endif  // QUERN_TESTS_CHANNEL_WIRE_STORM_H_
