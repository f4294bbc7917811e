// A Credit is the room that a message from another node takes on this one. It travels with the
// message and is returned when it is destroyed, which allows the sender to send more. Users never
// include this header.
//
// A Credit has one owner, and may be destroyed on any thread.

#ifndef QUERN_RUNTIME_CREDIT_H_
#define QUERN_RUNTIME_CREDIT_H_

#include <cstdint>
#include <utility>

namespace quern {

// The account of one connection. It lives until its last Credit has been returned. Thread-safe.
class CreditAccount {
 public:
  virtual void Return(uint64_t flow, uint32_t cost) = 0;

 protected:
  ~CreditAccount() = default;
};

class Credit {
 public:
  Credit() = default;
  Credit(CreditAccount* account, uint64_t flow, uint32_t cost)
      : account_(account), flow_(flow), cost_(cost) {}
  Credit(Credit&& other) noexcept
      : account_(std::exchange(other.account_, nullptr)), flow_(other.flow_), cost_(other.cost_) {}
  Credit& operator=(Credit other) noexcept {
    std::swap(account_, other.account_);
    std::swap(flow_, other.flow_);
    std::swap(cost_, other.cost_);
    return *this;
  }
  ~Credit() {
    if (account_ != nullptr) account_->Return(flow_, cost_);
  }

 private:
  CreditAccount* account_ = nullptr;
  uint64_t flow_ = 0;
  uint32_t cost_ = 0;
};

}  // namespace quern

#endif  // QUERN_RUNTIME_CREDIT_H_
