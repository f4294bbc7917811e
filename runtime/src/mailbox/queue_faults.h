// QueueFaults collects what a program's MailboxQueue or PriorityFunction does besides returning: the
// messages that it destroys, and the exception that it throws. Both happen under the lock of the
// mailbox, where no message can be answered or dead-lettered, and perhaps on an I/O thread.
//
//   QueueFaults faults;
//   Envelope* next = faults.Collect([&] { return mailbox.Take(); });
//   for (Envelope* envelope : faults.destroyed()) ..  // the caller must end each
//
// Owner only. The static functions refer to the Collect() that runs on the calling thread.

#ifndef QUERN_RUNTIME_SRC_MAILBOX_QUEUE_FAULTS_H_
#define QUERN_RUNTIME_SRC_MAILBOX_QUEUE_FAULTS_H_

#include <exception>
#include <utility>
#include <vector>

#include "base/describe_exception.h"

namespace quern::internal {

class Envelope;

class QueueFaults {
 public:
  // Calls `use_mailbox`, which must not suspend, and returns its result.
  template <typename F>
  auto Collect(const F& use_mailbox) {
    const struct Scope {
      ~Scope() { current_ = outer; }
      QueueFaults* outer;
    } scope{std::exchange(current_, this)};
    return use_mailbox();
  }

  bool any() const { return thrown_ != nullptr || !destroyed_.empty(); }
  const std::vector<Envelope*>& destroyed() const { return destroyed_; }
  // Returns the last exception, or null.
  const std::exception_ptr& thrown() const { return thrown_; }

  // Calls code of the program. Returns false if it has thrown.
  template <typename F>
  static bool Try(const F& call) {
    std::exception_ptr thrown = Caught(call);
    if (thrown == nullptr) return true;
    if (current_ != nullptr) current_->thrown_ = std::move(thrown);
    return false;
  }

  // Takes the envelope of a QueuedMessage that is destroyed. Returns false outside of Collect().
  static bool Keep(Envelope* envelope) {
    if (current_ != nullptr) current_->destroyed_.push_back(envelope);
    return current_ != nullptr;
  }

  // Undoes Keep(). Returns false if the envelope was not kept.
  static bool TakeBack(Envelope* envelope) {
    return current_ != nullptr && std::erase(current_->destroyed_, envelope) != 0;
  }

 private:
  static inline constinit thread_local QueueFaults* current_ = nullptr;

  std::vector<Envelope*> destroyed_;
  std::exception_ptr thrown_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_MAILBOX_QUEUE_FAULTS_H_
