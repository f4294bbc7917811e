// A NameClaim is the request of a durable subscription to be the only reader of its name in a cluster. Its
// destructor withdraws the request, or releases the name. Users never include this header.
//
// Thread-safe. Nothing waits.

#ifndef QUERN_CHANNEL_INTERNAL_NAME_CLAIM_H_
#define QUERN_CHANNEL_INTERNAL_NAME_CLAIM_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

namespace quern::topic {

class NameClaim {
 public:
  enum class Phase : uint8_t { kWaiting, kHeld, kLost };  // it never goes back

  virtual ~NameClaim() = default;
  virtual Phase phase() const = 0;
};

// Makes a claim, which calls `wake` on any thread after each change of its phase.
using ClaimName =
    std::function<std::unique_ptr<NameClaim>(const std::string& name, std::function<void()> wake)>;

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_INTERNAL_NAME_CLAIM_H_
