// A Cell accepts envelopes. Every Ref points to one: the cell of an actor, the proxy of a grain or
// of an actor on another node, or a router. Cells are reference-counted. A cell outlives its actor
// and may outlive the system.

#ifndef QUERN_RUNTIME_INTERNAL_CELL_H_
#define QUERN_RUNTIME_INTERNAL_CELL_H_

#include <atomic>
#include <compare>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "quern/runtime/internal/envelope.h"
#include "quern/runtime/reentrancy.h"
#include "quern/runtime/tell_result.h"

namespace quern {
struct SenderStamp;
}

namespace quern::internal {

class CellServices;
class MailboxCell;
class SystemCore;
template <typename C>
class CellPtr;

// Requests that a Ref can make about an actor's life.
enum class LifeOrder : uint8_t { kRestart, kSuspend, kResume };

class Cell {
 public:
  Cell(const Cell&) = delete;
  Cell& operator=(const Cell&) = delete;

  // Accepts an envelope. Takes ownership in every case: a refused message has been answered and
  // dead-lettered. Thread-safe; never suspends.
  virtual TellResult Post(Envelope* envelope) = 0;

  // Returns true while it is cheaper to send several tells as one chain. Thread-safe.
  virtual bool TakesChains() const { return false; }
  // Like Post() for each of several tells from one sender, linked in order. Thread-safe.
  virtual void PostChain(MailboxNode* first, MailboxNode* last);

  // Returns "/parent/child" for an actor, "kind/key" for a grain, the address for a remote actor.
  // Thread-safe.
  virtual std::string Path() const = 0;
  // Like Path(), but computed once; the text lives as long as the cell. Thread-safe.
  virtual std::string_view PathView() = 0;

  // Asks the target to stop and returns at once. No effect on a grain. Thread-safe.
  virtual void RequestStop() {}

  // Implements Ref::StopAndWait().
  virtual Status StopAndWait(Duration timeout);

  // Makes the request and returns at once. Thread-safe.
  //   FAILED_PRECONDITION  The target is not an actor, or it cannot be restarted.
  //   UNAVAILABLE          It has stopped.
  virtual Status Request(LifeOrder order);

  // Returns the MailboxCell that handles what is sent here. Null if it is on another node, or if
  // there is none at present. Thread-safe.
  virtual CellPtr<Cell> Handler();

  // Returns what the cell uses of its system, which lives at least as long as the cell.
  virtual CellServices& services() const = 0;
  // Returns true for a proxy, whose messages are handled by another cell, perhaps on another node.
  virtual bool is_proxy() const { return false; }

  // Fills in the sender of messages that this cell's turn sends. The default sets only the id; the
  // activation of a grain adds its GrainId and Epoch. Own turn only.
  virtual void FillSender(SenderStamp* stamp) const;

  // Returns the id of the cell's target, never 0. It is unique in the process, except that all
  // proxies of one grain or one remote actor have the same id.
  uint64_t id() const { return id_; }

  // Relaxed is enough to add a count: the caller already has one. Each release publishes the
  // caller's last accesses, and the last one acquires them all before the cell is destroyed.
  void AddRef() noexcept { refs_.fetch_add(1, std::memory_order_relaxed); }
  void Release() noexcept {
    if (refs_.fetch_sub(1, std::memory_order_acq_rel) == 1) Dispose();
  }

 protected:
  explicit Cell(uint64_t id) : id_(id) {}
  // Returns true if the caller holds the only count.
  bool unshared() const { return refs_.load(std::memory_order_acquire) == 1; }
  virtual ~Cell() = default;
  // Destroys the cell and frees its memory.
  virtual void Dispose() noexcept { delete this; }

 private:
  const uint64_t id_;
  std::atomic<uint32_t> refs_{1};
};

// An intrusive counted pointer to a Cell or to one of its kinds.
template <typename C>
class CellPtr {
 public:
  CellPtr() = default;
  // Takes over a count that the caller has. Share() adds one.
  static CellPtr Adopt(C* cell) {
    CellPtr p;
    p.cell_ = cell;
    return p;
  }
  static CellPtr Share(C* cell) {
    if (cell != nullptr) cell->AddRef();
    return Adopt(cell);
  }
  CellPtr(const CellPtr& other) noexcept : cell_(other.cell_) {
    if (cell_ != nullptr) cell_->AddRef();
  }
  CellPtr(CellPtr&& other) noexcept : cell_(std::exchange(other.cell_, nullptr)) {}
  CellPtr& operator=(CellPtr other) noexcept {
    std::swap(cell_, other.cell_);
    return *this;
  }
  ~CellPtr() {
    if (cell_ != nullptr) cell_->Release();
  }

  C* get() const { return cell_; }
  C* operator->() const { return cell_; }
  C& operator*() const { return *cell_; }
  explicit operator bool() const { return cell_ != nullptr; }
  C* release() { return std::exchange(cell_, nullptr); }

 private:
  C* cell_ = nullptr;
};

// Compares two proxies that have the same id. They are equal if they lead to the same grain or
// actor.
std::strong_ordering CompareProxies(const Cell& a, const Cell& b);

// Sends a tell (src/ask/ask.cc). `cell` may be null: an empty Ref.
TellResult PostTell(Cell* cell, Envelope* envelope);
// Calls RequestStop(), at once or after the saves that the calling grain has begun.
void PostStop(Cell& cell);
// Sends an ask and waits for the reply. Returns true if the reply is in `slot`; else `*status` is
// the error. `cell` may be null. Suspends; blocks a thread that is not a worker.
bool AskAndWait(Cell* cell, Envelope* envelope, void* slot, const AskOptions& options,
                Status* status);
// Stands for the system's default timeout.
inline constexpr Duration kDefaultTimeout = Duration::min();

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_CELL_H_
