#include "quern/cluster/store_incarnation.h"

#include <algorithm>
#include <memory>
#include <ostream>
#include <utility>

#include "quern/cluster/control_plane_limits.h"
#include "quern/cluster/keys.h"
#include "quern/cluster/v1/cluster.pb.h"
#include "quern/support/backoff.h"

namespace quern::cluster {
namespace {

// Reads the record, or creates it if there is none, until one of the two gives an answer. An
// unknown outcome of the creation needs no special handling: the next read returns the record,
// whichever node wrote it.
class Opening : public std::enable_shared_from_this<Opening> {
 public:
  Opening(ControlPlane& plane, Executor& executor, StoreIncarnationOptions options,
          std::function<void(StatusOr<StoreIdentity>)> done)
      : plane_(plane),
        executor_(executor),
        options_(std::move(options)),
        key_(StoreIncarnationKey(options_.cluster)),
        deadline_(TimeAfter(options_.clock->Now(), options_.timeout)),
        done_(std::move(done)) {}

  void Read() {
    if (Left() <= Duration::zero()) return Fail(last_error_);
    plane_.Get(
        Table::kControl, key_, std::min(Left(), kStoreAttemptMax),
        [self = shared_from_this()](StatusOr<Record> record) { self->OnRead(std::move(record)); });
  }

 private:
  Duration Left() const { return deadline_ - options_.clock->Now(); }

  void OnRead(StatusOr<Record> record) {
    if (absl::IsNotFound(record.status())) return Create();
    if (absl::IsCancelled(record.status())) return done_(record.status());
    if (!record.ok()) return ReadLater(std::string(record.status().message()));
    v1::StoreIncarnation stored;
    const bool parsed = stored.ParseFromString(record->value);
    if (parsed && stored.id() == 0 && stored.has_recovery()) {
      return done_(absl::AbortedError("open the store of cluster " + options_.cluster +
                                      ": it has lost writes, and its recovery has not ended"));
    }
    if (!parsed || stored.id() == 0) {
      return done_(absl::DataLossError("record " + key_ + " is not a store incarnation"));
    }
    done_(StoreIdentity{stored.id(), stored.number()});
  }

  void Create() {
    if (Left() <= Duration::zero()) return Fail(last_error_);
    v1::StoreIncarnation fresh;
    while (fresh.id() == 0) fresh.set_id(options_.random->Next());
    fresh.set_number(options_.number);
    const Duration wall = options_.clock->WallNow().time_since_epoch();
    fresh.set_created_unix_ns(static_cast<uint64_t>(wall.count()));
    const StoreIdentity mine{fresh.id(), fresh.number()};
    plane_.Create(Table::kControl, key_, fresh.SerializeAsString(),
                  std::min(Left(), kStoreAttemptMax),
                  [self = shared_from_this(), mine](const CasResult& result) {
                    self->OnCreated(mine, result);
                  });
  }

  void OnCreated(const StoreIdentity& mine, const CasResult& result) {
    if (result.outcome == CasOutcome::kApplied) return done_(mine);
    ReadLater(result.detail);
  }

  void ReadLater(std::string why) {
    last_error_ = std::move(why);
    if (Left() <= Duration::zero()) return Fail(last_error_);
    executor_.PostAfter(backoff_.Next(), [self = shared_from_this()] { self->Read(); });
  }

  void Fail(const std::string& why) {
    done_(absl::UnavailableError("open the store of cluster " + options_.cluster + ": " + why));
  }

  ControlPlane& plane_;
  Executor& executor_;
  const StoreIncarnationOptions options_;
  const std::string key_;
  const Time deadline_;
  const std::function<void(StatusOr<StoreIdentity>)> done_;
  support::Backoff backoff_{kStoreBackoffMin, kStoreBackoffMax};
  std::string last_error_ = "no time left";
};

}  // namespace

void OpenStoreIncarnation(ControlPlane& plane, Executor& executor, StoreIncarnationOptions options,
                          std::function<void(StatusOr<StoreIdentity>)> done) {
  std::make_shared<Opening>(plane, executor, std::move(options), std::move(done))->Read();
}

std::ostream& operator<<(std::ostream& out, const StoreIdentity& identity) {
  return out << "store " << std::to_string(identity.number) << " (id "
             << std::to_string(identity.id) << ")";
}

}  // namespace quern::cluster
