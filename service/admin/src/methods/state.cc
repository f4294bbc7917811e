// The method that shows the stored state of a grain. It only reads the store, so it neither activates nor
// fences the grain, and creates no record.

#include <algorithm>
#include <string>
#include <utility>

#include <absl/strings/str_cat.h>

#include "json/state_json.h"
#include "methods/method.h"
#include "methods/store_loss.h"
#include "quern/cluster/internal/blocking_calls.h"
#include "quern/cluster/internal/stored_grains.h"
#include "quern/datacenter/internal/home_lookup.h"
#include "quern/runtime/internal/description_place.h"
#include "quern/runtime/internal/encoded_target.h"
#include "quern/runtime/internal/system_access.h"

namespace quern::admin {
namespace {

// Reads the record of one grain, wherever its node keeps it.
class StateReader {
 public:
  StateReader(const Call& call, const internal::EncodedTarget& target, GrainId id)
      : node_(call.node),
        target_(target),
        id_(std::move(id)),
        deadline_(std::min(call.deadline, TimeAfter(SystemClock().Now(), call.timeout))) {}

  StatusOr<StoredState> Read() const {
    const StatusOr<uint64_t> term = TermOfHome();
    if (!term.ok()) return term.status();
    const auto& stores = node_.system.Service<cluster::internal::StoredGrains>();
    if (!IsInNodesStores()) return ReadProgramsStore(id_);
    const auto own = [&](const GrainId& id) {
      return Verified(stores.FindOwn(id, Left()), VerifyOwnStore);
    };
    if (!stores.has_global()) return own(id_);
    const GrainPlacement& placement = *internal::PlacementOf(node_.system, id_.kind);
    const datacenter::HomeLookup lookup{.own = own,
                                        .global =
                                            [&](const GrainId& id) {
                                              return Verified(stores.FindGlobal(id, Left()),
                                                              VerifyGlobalStore);
                                            },
                                        .term = *term,
                                        .scope = placement.scope,
                                        .home_state = placement.home_state};
    return lookup.Find(id_);
  }

  // Returns the description of the grain's kind, from the first store that knows this schema version, or any for 0.
  StatusOr<internal::KindDescription> Describe(uint32_t version) const {
    const GrainId id = internal::DescriptionId(id_.kind);
    const auto& stores = node_.system.Service<cluster::internal::StoredGrains>();
    if (!IsInNodesStores()) return DescriptionIn(ReadProgramsStore(id));
    auto own = DescriptionIn(stores.FindOwn(id, Left()));
    if (!own.ok() || !stores.has_global()) return own;
    if (version == 0 ? !own->sorts.empty() : own->sorts.contains(version)) return own;
    return DescriptionIn(stores.FindGlobal(id, Left()));
  }

 private:
  static StatusOr<internal::KindDescription> DescriptionIn(const StatusOr<StoredState>& found) {
    if (!found.ok()) return found.status();
    return internal::DecodeDescription(found->snapshot);
  }

  StatusOr<StoredState> Verified(StatusOr<StoredState> found,
                                 Status (*verify)(System&, Duration)) const {
    if (!found.ok()) return found;
    if (Status intact = verify(node_.system, Left()); !intact.ok()) return intact;
    return found;
  }

  StateStore* Store() const { return internal::EncodedTarget::StoreOfKind(node_.system, id_.kind); }
  bool IsInNodesStores() const {
    return Store() == &internal::StateStoreOf(node_.system) &&
           node_.system.Service<cluster::internal::StoredGrains>().has_own();
  }

  Duration Left() const {
    return std::max<Duration>(deadline_ - SystemClock().Now(), std::chrono::milliseconds(1));
  }

  // Returns 0 for a grain without a home. Another datacenter than the grain's may have an outdated
  // record, so it refuses.
  StatusOr<uint64_t> TermOfHome() const {
    if (node_.facts.datacenter.empty()) return 0;
    const StatusOr<Explanation> place = target_.Explain(Left());
    if (!place.ok()) return place.status();
    if (!place->datacenter.empty() && place->datacenter != node_.facts.datacenter) {
      return absl::FailedPreconditionError("the datacenter " + place->datacenter +
                                           " serves the grain, so ask a node there");
    }
    if (place->home.empty()) return 0;
    for (const datacenter::HomeInfo& home : node_.host.membership().homes) {
      if (home.name == place->home && home.holder == node_.facts.datacenter) return home.term;
    }
    return absl::UnavailableError("its home " + place->home + " is moving; try again");
  }

  StatusOr<StoredState> ReadProgramsStore(const GrainId& id) const {
    auto* const catalog = dynamic_cast<StateCatalog*>(Store());
    if (catalog == nullptr) {
      return absl::FailedPreconditionError(
          "the program has given its kind a store that is no quern::StateCatalog, which only an "
          "activation can read; use \"quern ask\"");
    }
    const Duration left = Left();
    return internal::BlockFor<StoredState>(left, [&](auto done) { catalog->Find(id, left, done); });
  }

  LocalNode& node_;
  const internal::EncodedTarget& target_;
  const GrainId id_;
  const Time deadline_;
};

Status ReadState(const Call& call, const v1::StateRequest& request, v1::StateResponse& response) {
  const std::string& name = request.target();
  const size_t slash = name.find('/');
  if (slash == 0 || slash == std::string::npos)
    return absl::InvalidArgumentError("\"" + name + "\" is no grain: write KIND/KEY");
  const auto target = internal::EncodedTarget::Find(call.node.system, name);
  if (!target.ok()) return target.status();
  const StateReader reader(call, *target, GrainId(name.substr(0, slash), name.substr(slash + 1)));
  const StatusOr<StoredState> stored = reader.Read();
  if (!stored.ok()) {
    return {stored.status().code(), absl::StrCat(call.node.name, " cannot read the state of ", name,
                                                 ": ", stored.status().message())};
  }
  StatusOr<v1::StateResponse> shown = ShowState(*stored, request.as_http());
  if (shown.ok() && shown->notes_size() != 0) {  // a bare number, also in a map, has a note
    const StatusOr<internal::KindDescription> kind = reader.Describe(shown->schema_version());
    if (kind.ok()) shown = ShowState(*stored, request.as_http(), *kind);
  }
  if (!shown.ok()) return shown.status();
  call.NoteChange(name, "read the state");
  response = *std::move(shown);
  response.set_read_by(call.node.name);
  return absl::OkStatus();
}

}  // namespace

constinit const Method kStoredState = {
    .name = "State", .reach = Method::Reach::kTarget, .answer = kTyped<ReadState>, .rows = "marks"};

}  // namespace quern::admin
