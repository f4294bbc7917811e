// A WakeUpUser is work outside the record of a grain that needs the grain's wake-up entry, such as the
// queue of a durable producer. The entry ends only if the record and all users in its process agree.
//
// Users of Quern never include this header. Thread-safe.

#ifndef QUERN_RUNTIME_INTERNAL_WAKE_UP_USERS_H_
#define QUERN_RUNTIME_INTERNAL_WAKE_UP_USERS_H_

#include <map>
#include <set>
#include <string>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/runtime/system_service.h"

namespace quern {
class System;
}

namespace quern::internal {

class WakeUpUser {
 public:
  // Returns true if the entry may end. Further work then has to store it again. Never suspends.
  virtual bool LetEnd() = 0;

 protected:
  ~WakeUpUser() = default;
};

class WakeUpUsers final : public SystemService {
 public:
  explicit WakeUpUsers(System& /*system*/) {}
  void Stop() override {}

  // `grain` is a path. A user gets no call after Remove().
  void Add(const std::string& grain, WakeUpUser* user) {
    const absl::MutexLock lock(&mutex_);
    users_[grain].insert(user);
  }
  void Remove(const std::string& grain, WakeUpUser* user) {
    const absl::MutexLock lock(&mutex_);
    users_[grain].erase(user);
    if (users_[grain].empty()) users_.erase(grain);
  }

  bool LetEnd(const std::string& grain) {
    const absl::MutexLock lock(&mutex_);
    const auto found = users_.find(grain);
    if (found == users_.end()) return true;
    bool all_agree = true;
    for (WakeUpUser* user : found->second) all_agree &= user->LetEnd();
    return all_agree;
  }

 private:
  absl::Mutex mutex_;
  std::map<std::string, std::set<WakeUpUser*>> users_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_WAKE_UP_USERS_H_
