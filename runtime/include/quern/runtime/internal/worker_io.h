// A WorkerIo lets a worker write and read the sockets of a network layer, so that a message does not
// change threads (docs/internals/wire.md). The layer puts one into the slot of a worker when that
// first sends. Users never include this header.
//
// Owner only, except Wake(). No method suspends.

#ifndef QUERN_RUNTIME_INTERNAL_WORKER_IO_H_
#define QUERN_RUNTIME_INTERNAL_WORKER_IO_H_

#include <memory>

#include "quern/runtime/clock.h"
#include "quern/runtime/poller.h"

namespace quern::internal {

// Wait() also ends when a socket is readable. Read() must follow it.
class WorkerIo : public Poller {
 public:
  using Slot = std::unique_ptr<WorkerIo>;

  // Returns the slot of the calling worker. Null on other threads, and on workers that leave sockets
  // alone.
  static Slot* SlotOfThread() { return slot_; }
  static void SetSlotOfThread(Slot* slot) { slot_ = slot; }

  // Writes postponed messages, because the worker has no more to do. Returns true if it expects
  // bytes, so that Wait() replaces its spin and its futex.
  virtual bool Flush(bool others_idle) = 0;

  // Delivers the messages that have ended the last Wait().
  virtual void Read() = 0;

  // Writes and reads what is due, between two turns of a busy worker.
  virtual void Serve(bool others_idle) = 0;

  // Returns true while messages are delivered.
  bool reading() const { return reading_; }

 protected:
  void set_reading(bool reading) { reading_ = reading; }

 private:
  static constinit thread_local Slot* slot_;

  bool reading_ = false;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_WORKER_IO_H_
