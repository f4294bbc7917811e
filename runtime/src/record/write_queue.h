// A WriteQueue has the claim of a record, and lets its writes and reads take turns. Each write needs the
// revision that the previous one returned. Owner only, except that HeldSaves call Store() from their fiber.

#ifndef QUERN_RUNTIME_SRC_RECORD_WRITE_QUEUE_H_
#define QUERN_RUNTIME_SRC_RECORD_WRITE_QUEUE_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "cell/turn.h"
#include "quern/runtime/fiber_sync.h"
#include "quern/runtime/internal/record_part.h"
#include "record/record_host.h"

namespace quern::internal {

// Says whether the caller of a write waits for it.
enum class WriteMode : uint8_t {
  kWait,
  kHold,
  kHoldForReply,  // it begins only when the handler suspends, or with the next write
};

// The commit of a transaction, which takes the place of one write of its caller.
class JointWrite {
 public:
  virtual ~JointWrite() = default;
  // Has the contract of RecordHost::Write().
  virtual StatusOr<StateClaim> Write(const StateClaim& claim, StateSnapshot& snapshot) = 0;
};

class WriteQueue {
 public:
  // The first place in the queue. Its constructor waits for it. While it lives, no further handler of a
  // reentrant grain begins: one that has waited for an answer has left the mailbox to another turn.
  class Front {
   public:
    explicit Front(WriteQueue& queue);
    ~Front();
    Front(const Front&) = delete;
    Front& operator=(const Front&) = delete;

   private:
    WriteQueue& queue_;
    MailboxCell& cell_;
    Turn* const turn_ = CurrentTurn();
    const bool holds_mailbox_;
  };

  struct Write {
    StateSnapshot snapshot = {};
    bool is_empty = false;  // a tombstone says the same
    std::vector<RecordPart::OnStored> on_stored = {};
  };

  void Open(RecordHost& host, StateClaim claim, uint64_t last_event);
  // Returns null until Open().
  RecordHost* host() const { return host_; }
  const GrainId& id() const { return claim_.id; }
  // Its revision may be read only while no write is under way.
  const StateClaim& claim() const { return claim_; }

  // Returns true if the calling fiber has the Front.
  bool CallerIsAtFront() const { return at_front_ != nullptr && at_front_ == CurrentTurn(); }

  // Writes, or leaves that to the HeldSaves. Call it at the Front. Fails as State::Save() does. Suspends.
  Status Push(Write& write, WriteMode mode);

  // Makes the next write, and those before it, outlast a store that is unavailable. Call it at the Front.
  void OweNextWrite() { owed_.store(pushed_ + 1, std::memory_order_relaxed); }

  // Return the numbers of the last writes. Call stored() only while no write is under way.
  uint64_t pushed() const { return pushed_; }
  uint64_t stored() const { return stored_; }

  // Writes now, as RecordHost::Write() does. It stands for all writes up to `number`. Suspends.
  Status Store(uint64_t number, StateSnapshot* snapshot);

  // Call these only while no write is held or under way. Join() applies to the next write, which must be held.
  // Adopt() continues after a write that a transaction has made for this record.
  void Join(std::unique_ptr<JointWrite> joint) { joint_ = std::move(joint); }
  void Adopt(uint64_t revision, uint64_t last_event) {
    claim_.revision = revision;
    last_event_ = last_event;
  }

 private:
  RecordHost* host_ = nullptr;
  FiberMutex front_;
  const Turn* at_front_ = nullptr;
  StateClaim claim_;
  std::unique_ptr<JointWrite> joint_;
  uint64_t pushed_ = 0;
  uint64_t stored_ = 0;
  uint64_t last_event_ = 0;        // that the store has
  std::atomic<uint64_t> owed_{0};  // relaxed: the lock of the HeldSaves orders it before that write
  std::atomic<bool> in_flight_{false};
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_RECORD_WRITE_QUEUE_H_
