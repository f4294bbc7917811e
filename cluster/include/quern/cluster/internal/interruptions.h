// An interruption is an event after which a store may lack writes that it had acknowledged, such as a reconnect or a
// new leader. The provider reports it before any later answer, and the guards of the store then hold its grains until
// they have checked it (docs/internals/stores.md).
//
// Users never include this header. Thread-safe.

#ifndef QUERN_CLUSTER_INTERNAL_INTERRUPTIONS_H_
#define QUERN_CLUSTER_INTERNAL_INTERRUPTIONS_H_

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "quern/cluster/control_plane.h"

namespace quern::cluster::internal {

class Interruptions {
 public:
  // Its methods run on any thread, and must not block.
  class Observer {
   public:
    virtual void OnInterruption() = 0;
    virtual bool IsChecking() const = 0;

   protected:
    ~Observer() = default;
  };

  // A control plane that reports interruptions also derives from this class.
  class Source {
   public:
    virtual Interruptions& interruptions() = 0;

   protected:
    ~Source() = default;
  };

  // Returns null if the plane reports none.
  static Interruptions* Of(ControlPlane& plane) {
    auto* const source = dynamic_cast<Source*>(&plane);
    return source == nullptr ? nullptr : &source->interruptions();
  }

  void Observe(std::weak_ptr<Observer> observer) {
    const absl::MutexLock lock(&mutex_);
    std::erase_if(observers_, [](const auto& former) { return former.expired(); });
    observers_.push_back(std::move(observer));
  }

  void Report() const {
    for (const auto& observer : Observers()) observer->OnInterruption();
  }

  // Returns true while a new record in Table::kState could hide a lost one from a check.
  bool IsBeingChecked() const { return std::ranges::any_of(Observers(), &Observer::IsChecking); }

 private:
  std::vector<std::shared_ptr<Observer>> Observers() const {
    std::vector<std::shared_ptr<Observer>> alive;
    const absl::MutexLock lock(&mutex_);
    for (const auto& observer : observers_) {
      if (auto held = observer.lock()) alive.push_back(std::move(held));
    }
    return alive;
  }

  mutable absl::Mutex mutex_;
  std::vector<std::weak_ptr<Observer>> observers_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace quern::cluster::internal

#endif  // QUERN_CLUSTER_INTERNAL_INTERRUPTIONS_H_
