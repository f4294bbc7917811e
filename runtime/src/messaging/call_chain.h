// A CallChain lists the actors that wait for the answer to an ask, from the first asker to the
// last. It is a reference-counted linked list, shared by all asks of one turn and read by the cells
// that receive them, to detect cycles.
//
// An ask that is awaited later has a link of its own, which records whether its asker waits yet.
// Until it does, the link and those before it are not part of the chain.

#ifndef QUERN_RUNTIME_SRC_MESSAGING_CALL_CHAIN_H_
#define QUERN_RUNTIME_SRC_MESSAGING_CALL_CHAIN_H_

#include <atomic>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "memory/blocks.h"
#include "quern/runtime/internal/cell.h"
#include "quern/runtime/internal/reused_memory.h"
#include "quern/runtime/status.h"

namespace quern::internal {

class CallChain : public InBlock {
 public:
  // Creates a chain in which `asker` waits, and the askers in `outer` wait for it. `outer` may be
  // null; a reference to it is added. `open`: the asker handles messages while it waits, so asking
  // it is no cycle.
  static CallChain* Local(Cell* asker, CallChain* outer, bool open);
  // Creates the link of an ask that is not awaited yet.
  static CallChain* Unawaited(Cell* asker, CallChain* outer, bool open);
  // Creates a chain from paths that came from a peer, the first asker first. Returns null if there
  // are none.
  static CallChain* FromPaths(std::span<const std::string> paths);

  void AddRef() { refs_.fetch_add(1, std::memory_order_relaxed); }
  static void Release(CallChain* chain);  // `chain` may be null

  // Returns the number of askers, waiting or not.
  int depth() const { return depth_; }
  // Returns true if this cell is among the askers that wait. Askers on other nodes are compared by
  // path. If the cell is an asker that does not wait yet, its link records that it was asked back.
  bool Contains(const Cell& cell) const {
    const bool alone = outer_ == nullptr && asker_ != nullptr;  // the usual case
    return (!alone || asker_->id() == cell.id()) && Finds(cell);
  }

  // Returns the asker with this id if it waits and belongs to this process, else null. `open_too`
  // includes an asker that handles other messages during its wait. An asker that does not wait yet
  // is marked as asked back.
  const Cell* FindWaiting(uint64_t id, bool open_too) const;

  // Returns true if this cell is among the askers, whether they wait yet or not, open or not.
  bool LeadsThrough(const Cell& cell) const;

  // The state of a link: its asker does not wait, waits, or waits together with the askers of the
  // message that it handles.
  enum class Link : uint8_t { kNone, kAsker, kWithAskers };
  void SetAwaited(Link link) { link_.store(link, std::memory_order_seq_cst); }
  // Returns true if an actor further down the chain has asked the asker of this link.
  bool asked_back() const { return asked_back_.load(std::memory_order_seq_cst); }
  bool open() const { return kind_.open; }
  // Returns true if the chain contains links of asks that are awaited later.
  bool has_links() const { return has_links_; }
  const Cell* asker() const { return asker_; }
  const CallChain* outer() const { return outer_; }

  // Returns the paths of the askers that wait, the first one first. An open one is preceded by
  // "(reentrant) ": no path begins like that, so other nodes do not detect a cycle through it.
  std::vector<std::string> Paths() const;
  // Assigns Paths() to `paths`, and reuses the memory of its strings.
  void CopyPaths(std::vector<std::string>* paths) const;

 private:
  static constexpr std::string_view kOpenMark = "(reentrant) ";

  struct Kind {
    bool is_link = false;
    bool open = false;
  };
  CallChain(Cell* asker, std::string_view remote_path, CallChain* outer, Kind kind);
  const CallChain* NextWaiting() const;
  bool Finds(const Cell& cell) const;
  ~CallChain();

  std::atomic<uint32_t> refs_{1};  // with the memory orders that Cell explains
  const int depth_;
  const bool has_remote_;  // an asker that is known by a path which a cell here could have
  const Kind kind_;
  const bool has_links_;
  std::atomic<Link> link_;
  mutable std::atomic<bool> asked_back_{false};
  Cell* const asker_;  // counted; null for an asker on another node
  std::basic_string<char, std::char_traits<char>, BlockAllocator<char>> remote_path_;
  CallChain* const outer_;
};

// Returns FAILED_PRECONDITION with the reason ask_cycle and a text like "/a asks /b asks /a, which
// already waits for this answer", with the way out.
Status CycleError(const CallChain& chain, std::string_view target);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_MESSAGING_CALL_CHAIN_H_
