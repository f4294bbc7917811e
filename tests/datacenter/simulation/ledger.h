// The grain of the simulations of datacenters. It counts its entries, and reports all that it does to a
// Journal. It is hosted as four kinds, one for each way in which a grain finds its datacenter.

#ifndef QUERN_TESTS_DATACENTER_SIMULATION_LEDGER_H_
#define QUERN_TESTS_DATACENTER_SIMULATION_LEDGER_H_

#include <array>
#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "journal.h"
#include "quern/quern.h"
#include "quern/runtime/fiber_sync.h"
#include "quern/testing/test_cluster.h"

namespace quern::testing {

inline constexpr std::string_view kClaimed = "claimed";    // has the default options
inline constexpr std::string_view kRuled = "ruled";        // global; its key begins with its home
inline constexpr std::string_view kMirrored = "mirrored";  // the same, with HomeState::kMirrored
inline constexpr std::string_view kLocal = "local";        // one per datacenter
inline constexpr std::array kLedgerKinds = {kClaimed, kRuled, kMirrored, kLocal};

struct Entry {
  int64_t call = 0;
  int64_t teller = 0;    // 0 in an ask
  int64_t delay_ms = 0;  // the handler sleeps so long first
  bool saves = true;
  int64_t hang_ms = 0;  // like delay_ms, but it cannot be cancelled
};

struct Receipt {
  Epoch epoch() const { return {home_term, incarnation, view_version, counter}; }

  std::string grain;  // as Author::grain
  std::string datacenter;
  int64_t total = 0;
  uint64_t home_term = 0;
  uint64_t incarnation = 0;
  uint64_t view_version = 0;
  uint64_t counter = 0;
};

struct LedgerApi : Protocol<Receipt(Entry)> {
  static constexpr std::string_view kKind = kClaimed;
};

class Ledger : public Grain<LedgerApi> {
 public:
  Ledger(Journal* journal, std::string datacenter)
      : journal_(*journal), author_{.grain = {}, .datacenter = std::move(datacenter)} {}

  Status OnActivate() override {
    author_.grain = id().ToString() + (id().kind == kLocal ? "@" + author_.datacenter : "");
    author_.epoch = epoch();
    author_.mirrored = id().kind == kMirrored;
    journal_.OnActivated(author_, *balance_);
    return absl::OkStatus();
  }

  void OnDeactivate(const Status&) override { journal_.OnDeactivated(author_); }

  StatusOr<Receipt> On(const Entry& entry, Context& context) {
    journal_.OnHandler(author_, entry.call, entry.teller);
    if (entry.delay_ms > 0) context.Sleep(std::chrono::milliseconds(entry.delay_ms)).IgnoreError();
    if (entry.hang_ms > 0) {
      FiberMutex mutex;
      const FiberMutexLock lock(mutex);
      const Time until = context.system().clock().Now() + std::chrono::milliseconds(entry.hang_ms);
      FiberCondVar().WaitUntil(mutex, until);
    }
    if (Status saved = entry.saves ? Save(entry.call) : Status(); !saved.ok()) return saved;
    const Epoch& own = epoch();
    return Receipt{author_.grain,   author_.datacenter, balance_->total, own.home_term,
                   own.incarnation, own.view_version,   own.counter};
  }

 private:
  Status Save(int64_t call) {
    *balance_ = {balance_->total + 1, call};
    const bool superseded = journal_.IsSuperseded(author_);
    Status saved = balance_.Save();
    if (saved.ok()) {
      journal_.OnSaved(author_, *balance_, superseded);
    } else {
      journal_.OnSaveFailed(superseded);
    }
    return saved;
  }

  Journal& journal_;
  Author author_;
  State<Balance> balance_{this};
};

// Adds the four kinds and their home rule to the options of a node.
inline void HostLedgers(Journal& journal, ClusterNodeOptions& node, GrainOptions options = {}) {
  for (const std::string_view kind : kLedgerKinds) {
    options.kind = kind;
    options.placement.scope = kind == kClaimed ? GrainScope::kAutomatic
                              : kind == kLocal ? GrainScope::kDatacenter
                                               : GrainScope::kGlobal;
    options.placement.home_state =
        kind == kMirrored ? HomeState::kMirrored : HomeState::kGlobalStore;
    node.kinds.push_back(KindOf<Ledger>(options, &journal, node.datacenter));
  }
  node.home = [](const GrainId& id) {
    const bool has_rule = id.kind == kRuled || id.kind == kMirrored;
    return has_rule ? id.key.substr(0, id.key.find('-')) : std::string();
  };
}

inline Ref<LedgerApi> LedgerOf(System& system, const GrainId& id) {
  return system.Grain<LedgerApi>(id.key, id.kind);
}

}  // namespace quern::testing

#endif  // QUERN_TESTS_DATACENTER_SIMULATION_LEDGER_H_
