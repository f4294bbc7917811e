#include "quern/cluster/store_recovery.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "quern/cluster/keys.h"
#include "quern/runtime/internal/loss_id.h"
#include "recovery/closed_record.h"
#include "recovery/lease_sweep.h"
#include "recovery/recovery_calls.h"
#include "view/voters.h"

namespace quern::cluster {
namespace {

using internal::LeaseSweep;

// The record is read so often per lease length, but within these pauses.
constexpr int kReadsPerLease = 40;
constexpr Duration kPauseMin = std::chrono::milliseconds(10);
constexpr Duration kPauseMax = std::chrono::milliseconds(500);

}  // namespace

// Each round begins with a read of the record, and takes one step. A read may be stale, so every step
// that depends on it writes at its revision.
class StoreRecovery::Impl {
 public:
  Impl(ControlPlane& plane, Executor& executor, StoreRecoveryOptions options)
      : options_(std::move(options)),
        own_(internal::ClosedRecordFor(options_.former, *options_.random)),
        wanted_(own_),
        proved_(options_.former.lost_writes),
        calls_(plane, executor) {}

  void Start(std::function<void(StoreIdentity)> done) {
    done_ = std::move(done);
    Read();
  }

 private:
  // The result of the last sweep, and since when sweeps have had it.
  struct Quiet {
    LeaseSweep::Ended ended;
    Time since;
  };

  void Read() {
    calls_.Get(Table::kControl, key_, [this](const StatusOr<Record>& read) {
      read.ok() ? OnRead(*read) : ReadLater(std::string(read.status().message()));
    });
  }

  void ReadLater(const std::string& trouble = "") {
    if (std::exchange(trouble_, trouble) != trouble && !trouble.empty()) {
      options_.logger->Log(LogLevel::kWarn, "waiting for the control plane", {{"why", trouble}});
    }
    const Duration pause = internal::LeaseLengthIn(wanted_) / kReadsPerLease;
    calls_.After(std::clamp(pause, kPauseMin, kPauseMax), [this] { Read(); });
  }

  void OnRead(const Record& record) {
    v1::StoreIncarnation stored;
    // The join reports a record that is garbage.
    if (!stored.ParseFromString(record.value)) return done_({});
    if (announced_ && internal::Contradicts(stored, wanted_)) {
      const auto next =
          internal::Covering(stored, internal::SuccessorOf(wanted_, *options_.random));
      return Write({key_, next.SerializeAsString(), record.revision});
    }
    if (!internal::IsClosed(stored) && !NeedsClosing(stored)) {
      return done_({stored.id(), stored.number()});
    }
    const std::string closed =
        internal::Covering(internal::Covering(stored, wanted_), own_).SerializeAsString();
    if (closed != stored.SerializeAsString()) return Write({key_, closed, record.revision});
    if (std::exchange(revision_, record.revision) != record.revision) {
      quiet_.reset();
      swept_at_.reset();
    }
    wanted_ = std::move(stored);  // in case the store loses this record as well
    proved_ = true;
    if (!std::exchange(announced_, true)) Announce();
    const bool waits = quiet_ && options_.clock->Now() < WaitEnd();
    if (waits) return ReadLater();
    sweep_.Run(wanted_.recovery(),
               [this](StatusOr<LeaseSweep::Ended> ended) { OnSwept(std::move(ended)); });
  }

  // Takes a record that is open or missing.
  bool NeedsClosing(const v1::StoreIncarnation& stored) const {
    if (stored.number() >= wanted_.number()) return false;
    return proved_ || StoreIdentity{stored.id(), stored.number()} != options_.former.identity;
  }

  void Announce() {
    options_.logger->Log(LogLevel::kWarn,
                         "the control plane has lost writes: the cluster begins anew once all old "
                         "leases have run out",
                         {{"incarnation", wanted_.number()},
                          {"in_s", internal::LeaseLengthIn(wanted_) / std::chrono::seconds(1)}});
    if (options_.on_closed) options_.on_closed();
  }

  Time WaitEnd() const { return TimeAfter(quiet_->since, internal::LeaseLengthIn(wanted_)); }

  void Write(Record record) {
    calls_.Write(Table::kControl, std::move(record), [this](const CasResult& result) {
      if (result.outcome == CasOutcome::kApplied) return Read();
      ReadLater(result.outcome == CasOutcome::kRefused ? "" : result.detail);
    });
  }

  // A record that has changed since the last sweep may have been a live lease, so the wait begins
  // again. One that is gone has expired.
  void OnSwept(StatusOr<LeaseSweep::Ended> ended) {
    if (!ended.ok()) return ReadLater(std::string(ended.status().message()));
    if (!swept_at_) swept_at_ = options_.clock->Now();
    const bool is_quiet = quiet_ && std::ranges::includes(quiet_->ended, *ended);
    if (is_quiet && PeerLeasesHaveEnded()) return CollectEagerLists(0);
    quiet_ = Quiet{*std::move(ended), options_.clock->Now()};
    ReadLater();
  }

  // Members that are cut off from the store may serve on each other's word.
  bool PeerLeasesHaveEnded() {
    const Duration left =
        internal::PeerLeaseLengthIn(wanted_) - (options_.clock->Now() - *swept_at_);
    const std::string id = quern::internal::LossIdOf(wanted_.recovery().next_id());
    const bool are_gone =
        options_.silent_members_are_gone || std::ranges::count(options_.gone_members, id) > 0;
    if (left <= Duration::zero() || are_gone) return true;
    if (std::exchange(warned_of_peers_, true)) return false;
    options_.logger->Log(
        LogLevel::kWarn,
        "the recovery waits: so many members are silent that they may serve on each other's word",
        {{"at_most_s", left / std::chrono::seconds(1)},
         {"advice", internal::SilentMembersAdvice("all silent members", id)}});
    return false;
  }

  // Moves the lists of eager grains that the store still has into the new incarnation. Their hosts are
  // written without a view version, because versions begin again.
  void CollectEagerLists(int step) {
    if (step == 0) copies_.clear();
    if (step == 2 * wanted_.recovery().stores_size()) return CopyAndOpen();
    const KeySpace from(options_.cluster, wanted_.recovery().stores(step / 2).id());
    const bool hosts = step % 2 == 1;
    const char* const type = hosts ? "eager_host" : "eager";
    calls_.List(
        Table::kControl, from.Prefix(type),
        [this, step, hosts, type, old = from.Prefix(type)](StatusOr<std::vector<Record>> listed) {
          if (!listed.ok()) return ReadLater(std::string(listed.status().message()));
          const KeySpace to(options_.cluster, wanted_.recovery().next_id());
          for (Record& record : *listed) {
            copies_.push_back({to.Prefix(type) + record.key.substr(old.size()),
                               hosts ? "" : std::move(record.value), 0});
          }
          CollectEagerLists(step + 1);
        });
  }

  void CopyAndOpen() {
    if (copies_.empty()) return Open();
    calls_.Write(Table::kControl, copies_.back(), [this](const CasResult& result) {
      const bool is_there =
          result.outcome == CasOutcome::kApplied || result.outcome == CasOutcome::kRefused;
      if (!is_there) return ReadLater(result.detail);
      copies_.pop_back();
      CopyAndOpen();
    });
  }

  void Open() {
    v1::StoreIncarnation open = wanted_;
    open.set_id(wanted_.recovery().next_id());
    open.clear_recovery();
    const Duration wall = options_.clock->WallNow().time_since_epoch();
    open.set_created_unix_ns(static_cast<uint64_t>(wall.count()));
    Write({key_, open.SerializeAsString(), revision_});
  }

  const StoreRecoveryOptions options_;
  const std::string key_ = StoreIncarnationKey(options_.cluster);
  const v1::StoreIncarnation own_;  // what this process adds to the closed record
  v1::StoreIncarnation wanted_;     // the closed record, as far as this process knows it
  bool proved_;                     // the store has lost writes
  bool announced_ = false;          // wanted_ has been read from the store
  uint64_t revision_ = 0;           // of the closed record
  std::optional<Quiet> quiet_;
  std::optional<Time> swept_at_;  // the end of the first sweep for that revision
  bool warned_of_peers_ = false;
  std::vector<Record> copies_;
  std::string trouble_;  // as logged last
  std::function<void(StoreIdentity)> done_;
  internal::RecoveryCalls calls_;
  LeaseSweep sweep_{calls_, options_.cluster};
};

StoreRecovery::StoreRecovery(ControlPlane& plane, Executor& executor, StoreRecoveryOptions options)
    : impl_(std::make_unique<Impl>(plane, executor, std::move(options))) {}
StoreRecovery::~StoreRecovery() = default;

void StoreRecovery::Start(std::function<void(StoreIdentity)> done) {
  impl_->Start(std::move(done));
}

}  // namespace quern::cluster
