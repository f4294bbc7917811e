// Scopes for a ShortLock that exists only where several threads share the work.

#ifndef QUERN_REMOTING_SRC_BASE_SHORT_LOCK_H_
#define QUERN_REMOTING_SRC_BASE_SHORT_LOCK_H_

#include "quern/runtime/internal/short_lock.h"

namespace quern::remoting {

using quern::internal::ShortLock;

// Holds a lock, unless that is null because one thread does everything.
class HolderIfAny {
 public:
  explicit HolderIfAny(ShortLock* lock) : lock_(lock) {
    if (lock_ != nullptr) lock_->Lock();
  }
  ~HolderIfAny() {
    if (lock_ != nullptr) lock_->Unlock();
  }
  HolderIfAny(const HolderIfAny&) = delete;
  HolderIfAny& operator=(const HolderIfAny&) = delete;

 private:
  ShortLock* const lock_;
};

// Gives up a lock that this thread holds, for as long as it lives.
class ReleaserIfAny {
 public:
  explicit ReleaserIfAny(ShortLock* lock) : lock_(lock) {
    if (lock_ != nullptr) lock_->Unlock();
  }
  ~ReleaserIfAny() {
    if (lock_ != nullptr) lock_->Lock();
  }
  ReleaserIfAny(const ReleaserIfAny&) = delete;
  ReleaserIfAny& operator=(const ReleaserIfAny&) = delete;

 private:
  ShortLock* const lock_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_BASE_SHORT_LOCK_H_
