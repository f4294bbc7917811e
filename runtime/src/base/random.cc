#include "quern/runtime/random.h"

#include <atomic>
#include <cerrno>

#include <fcntl.h>
#include <pthread.h>
#include <sys/random.h>
#include <unistd.h>
#include <xxhash.h>

#include "quern/runtime/check.h"

namespace quern {
namespace {

constexpr uint64_t kGolden = 0x9E3779B97F4A7C15;

uint64_t Mix(uint64_t z) {
  z = (z ^ (z >> 30)) * 0xBF58476D1CE4E5B9;
  z = (z ^ (z >> 27)) * 0x94D049BB133111EB;
  return z ^ (z >> 31);
}

class SplitMix : public Random {
 public:
  explicit SplitMix(uint64_t seed) : seed_(seed), state_(seed) {}

  // SplitMix64. The state advances by one atomic addition, so any thread may draw and no two
  // threads get the same state.
  uint64_t Next() override {
    return Mix(state_.fetch_add(kGolden, std::memory_order_relaxed) + kGolden);
  }

  std::unique_ptr<Random> Fork(std::string_view name) const override {
    return std::make_unique<SplitMix>(XXH3_64bits_withSeed(name.data(), name.size(), seed_));
  }

  // Only for a process with one thread.
  void Reseed(uint64_t seed) { state_ = seed_ = seed; }

 private:
  uint64_t seed_;
  std::atomic<uint64_t> state_;
};

// A seccomp filter may deny getrandom(2). It runs in forked children, so it uses only system calls.
uint64_t KernelSeed() {
  uint64_t seed = 0;
  ssize_t count = 0;
  do {
    count = getrandom(&seed, sizeof seed, 0);
  } while (count < 0 && errno == EINTR);
  if (count == sizeof seed) return seed;
  const int device = open("/dev/urandom", O_RDONLY | O_CLOEXEC);
  const bool has_random_bytes = device >= 0 && read(device, &seed, sizeof seed) == sizeof seed;
  QUERN_CHECK(has_random_bytes);
  close(device);
  return seed;
}

}  // namespace

std::unique_ptr<Random> SeededRandom(uint64_t seed) { return std::make_unique<SplitMix>(seed); }

Random& SystemRandom() {
  static SplitMix& random = *new SplitMix(KernelSeed());  // never destroyed, like SystemClock()
  // The children of a fork() would otherwise draw the same ids as their parent and each other.
  [[maybe_unused]] static const int registered =
      pthread_atfork(nullptr, nullptr, [] { random.Reseed(KernelSeed()); });
  return random;
}

}  // namespace quern
