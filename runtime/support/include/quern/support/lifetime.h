// A Lifetime ends an object's callbacks together with the object: they may outlive it, and then do
// nothing. It takes no lock, so the callbacks must run on the owner's executor. Callbacks of other
// threads need a ScopedExecutor, or a CallbackGate if they cannot be posted.
//
//   executor.PostAfter(delay, lifetime_.Guard([this] { Tick(); }));
//
// Declare it as the last member of its owner, so that it is destroyed first. Executor only, but the
// guarded functions may be made before End(), copied and destroyed on any thread.

#ifndef QUERN_SUPPORT_LIFETIME_H_
#define QUERN_SUPPORT_LIFETIME_H_

#include <memory>
#include <utility>

namespace quern::support {

class Lifetime {
 public:
  Lifetime() = default;
  Lifetime(const Lifetime&) = delete;
  Lifetime& operator=(const Lifetime&) = delete;

  // Returns a function that calls `fn` until this object has ended or is destroyed.
  template <typename Fn>
  auto Guard(Fn fn) const {
    return [alive = std::weak_ptr<const int>(alive_), fn = std::move(fn)](auto&&... arguments) {
      if (!alive.expired()) fn(std::forward<decltype(arguments)>(arguments)...);
    };
  }

  void End() { alive_.reset(); }
  bool ended() const { return alive_ == nullptr; }

 private:
  std::shared_ptr<const int> alive_ = std::make_shared<int>();
};

}  // namespace quern::support

#endif  // QUERN_SUPPORT_LIFETIME_H_
