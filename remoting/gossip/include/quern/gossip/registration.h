// A Registration keeps a callback in force, until it is cancelled or destroyed. Declare it after the
// variables that the callback uses.
//
// It has one owner, on any thread, and may outlive its Gossip.

#ifndef QUERN_GOSSIP_REGISTRATION_H_
#define QUERN_GOSSIP_REGISTRATION_H_

#include <memory>
#include <utility>

namespace quern::gossip {

class CallbackGate;

class [[nodiscard]] Registration {
 public:
  Registration() = default;
  explicit Registration(std::shared_ptr<CallbackGate> gate) : gate_(std::move(gate)) {}
  Registration(Registration&&) noexcept = default;
  Registration& operator=(Registration&& other) noexcept;
  ~Registration() { Cancel(); }

  // Ends the calls. Waits for one that has begun, unless the caller is itself a handler or a
  // callback of the same Gossip. Idempotent.
  void Cancel();

 private:
  std::shared_ptr<CallbackGate> gate_;  // shared with the calls that are queued
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_REGISTRATION_H_
