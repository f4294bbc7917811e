// Disarms an object's callbacks when the object stops or is destroyed.
//
//   executor.Post(guard_.Wrap([this] { Tick(); }));
//
// The wrapped functions may be copied and destroyed on any thread. Everything else is executor only.

#ifndef QUERN_GOSSIP_SRC_CARRIER_CALLBACK_GUARD_H_
#define QUERN_GOSSIP_SRC_CARRIER_CALLBACK_GUARD_H_

#include <memory>
#include <utility>

namespace quern::gossip {

class CallbackGuard {
 public:
  // Returns a function that calls `fn` while this guard is armed.
  template <typename Fn>
  auto Wrap(Fn fn) const {
    return [armed = std::weak_ptr<const int>(armed_), fn = std::move(fn)](auto&&... arguments) {
      if (!armed.expired()) fn(std::forward<decltype(arguments)>(arguments)...);
    };
  }

  bool armed() const { return armed_ != nullptr; }
  void Disarm() { armed_.reset(); }

 private:
  std::shared_ptr<const int> armed_ = std::make_shared<int>();
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_SRC_CARRIER_CALLBACK_GUARD_H_
