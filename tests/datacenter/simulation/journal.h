// The oracles of simulated datacenters (docs/internals/testing.md). Grains and their callers report to
// one Journal, which also watches the leases in the global control plane. It notes each broken promise,
// with one of the names in `Promise`.

#ifndef QUERN_TESTS_DATACENTER_SIMULATION_JOURNAL_H_
#define QUERN_TESTS_DATACENTER_SIMULATION_JOURNAL_H_

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "quern/cluster/control_plane.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/epoch.h"

namespace quern::testing {

struct Promise {
  static constexpr std::string_view kOneHolder = "one holder";
  static constexpr std::string_view kOneActivation = "one activation";
  static constexpr std::string_view kNoLoss = "no loss";
  static constexpr std::string_view kOnce = "once";
  static constexpr std::string_view kOldWrite = "old write";
  static constexpr std::string_view kOldReply = "old reply";
  static constexpr std::string_view kOrder = "order";
  static constexpr std::string_view kRecovery = "recovery";
  static constexpr std::string_view kNoFailover = "no failover";
};

// The state of a ledger.
struct Balance {
  int64_t total = 0;  // the number of entries
  int64_t call = 0;   // that has made the last one
};

// One activation of a ledger.
struct Author {
  std::string grain;  // with its datacenter, if there is one per datacenter
  std::string datacenter;
  Epoch epoch{};
  bool mirrored = false;
};

class Journal {
 public:
  // Begins to watch the leases. End that with Detach(), before the cluster is destroyed.
  void Attach(cluster::ControlPlane& global, Clock& clock);
  // Ignores all further reports, such as those of crashed nodes that are being cleaned up.
  void Detach();

  int64_t NewCall() { return ++last_call_; }

  // ---- Reports of ledgers. `teller` is 0 for an ask.
  void OnActivated(const Author& author, const Balance& loaded);
  void OnDeactivated(const Author& author) { books_[author.grain].ended_at_call = last_call_; }
  void OnHandler(const Author& author, int64_t call, int64_t teller);
  // Returns true if a newer activation has loaded the state, so that a save must fail.
  bool IsSuperseded(const Author& author) const;
  void OnSaved(const Author& author, const Balance& saved, bool was_superseded);
  void OnSaveFailed(bool was_superseded);

  // ---- Reports of the test
  void OnReply(int64_t process, const std::string& grain, const Epoch& epoch);
  // Allows the loss of what only this datacenter's own control plane had.
  void OnStoreLost(const std::string& datacenter);
  // Notes that the global control plane has forgotten claims, and cannot refuse old writes until the next.
  void OnGlobalWritesLost();
  void Fail(std::string_view promise, const std::string& what);
  void Count(const std::string& event) { ++counts_[event]; }
  void Trace(uint64_t value) { trace_ = (trace_ ^ value) * 0x100000001b3; }

  // Returns the first broken promises, one per line.
  const std::string& violations() const { return violations_; }
  // Returns how often each event has happened, such as "verdict", "hand-over" and "save".
  const std::map<std::string, int64_t>& counts() const { return counts_; }
  int64_t count(const std::string& event) const;
  // Returns a hash of all that was reported, and when.
  uint64_t trace() const { return trace_; }

 private:
  struct Saved {
    int64_t call = 0;
    uint64_t term = 0;
  };
  struct Book {
    std::set<Epoch> activated;
    bool claim_is_lost = false;
    uint64_t era = 0;                      // of the newest activation
    Epoch handled;                         // the highest under which a handler has started
    std::map<int64_t, Saved> saved;        // acknowledged, by total
    std::set<int64_t> dropped;             // calls whose loss was allowed, and has been seen
    std::map<int64_t, int64_t> last_tell;  // by teller
    int64_t ended_at_call = 0;  // the last call that was made before an activation has ended
  };
  struct Home {
    std::string name;
    std::map<uint64_t, std::string> holders;  // by term
    uint64_t handled = 0;                     // the highest term under which a handler has started
  };

  void OnLease(const cluster::Record& stored);
  void CheckTenure(const Author& author);
  bool MayBeLost(const Author& author, uint64_t term) const;

  Clock* clock_ = nullptr;  // null unless attached
  std::unique_ptr<cluster::WatchHandle> watch_;
  std::map<std::string, Book> books_;
  std::map<uint64_t, Home> homes_;  // by the last nine digits of their terms
  std::set<std::string> closed_;    // datacenters whose last member has closed the lease
  std::set<uint64_t> cut_short_;    // terms that have ended without a hand-over
  std::set<int64_t> handled_;
  std::map<std::pair<int64_t, std::string>, std::pair<Epoch, Time>> replies_;
  std::map<std::string, int64_t> counts_;
  std::string violations_;
  int64_t last_call_ = 0;
  uint64_t trace_ = 1;
};

}  // namespace quern::testing

#endif  // QUERN_TESTS_DATACENTER_SIMULATION_JOURNAL_H_
