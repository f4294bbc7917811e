#include "control_plane/node_guards.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include "control_plane/stream_guard.h"
#include "options/environment.h"
#include "quern/cluster/control_plane_limits.h"
#include "quern/cluster/internal/blocking_calls.h"
#include "quern/cluster/internal/interruptions.h"
#include "quern/cluster/internal/store_guards.h"
#include "quern/cluster/run_and_wait.h"
#include "quern/runtime/check.h"

namespace quern::internal {
namespace {

using cluster::internal::kGlobalStore;
using cluster::internal::kOwnStore;
using cluster::internal::kRegionStore;

}  // namespace

NodeGuards::~NodeGuards() {
  for (const Guarded& guarded : guarded_) {
    const auto flush = [guard = guarded.guard](const std::function<void()>& done) {
      guard->Leave(cluster::kStoreAttemptMax, [done](const Status&) { done(); });
    };
    cluster::RunAndWait(*guarded.thread, cluster::kStoreAttemptMax, flush);
    guarded.thread->Run([&] { guarded.guard->Stop(); });
  }
}

StatusOr<std::shared_ptr<cluster::StoreGuard>> NodeGuards::GuardOwn(cluster::ControlPlane& plane,
                                                                    remoting::AsioIo& thread) {
  std::string place = cluster::EscapeKeyToken(options_.cluster);
  if (!options_.datacenter.empty()) place += "." + cluster::EscapeKeyToken(options_.datacenter);
  return Start(plane, thread, kOwnStore, place);
}

StatusOr<std::shared_ptr<cluster::StoreGuard>> NodeGuards::GuardGlobal(cluster::ControlPlane& plane,
                                                                       remoting::AsioIo& thread) {
  const std::string place = cluster::EscapeKeyToken(options_.cluster);
  if (options_.region_state_store.empty()) return Start(plane, thread, kGlobalStore, place);
  return Start(plane, thread, kRegionStore, place + "." + cluster::EscapeKeyToken(options_.region));
}

StatusOr<std::shared_ptr<cluster::StoreGuard>> NodeGuards::Start(cluster::ControlPlane& plane,
                                                                 remoting::AsioIo& thread,
                                                                 const std::string& name,
                                                                 const std::string& place) {
  cluster::StoreGuardOptions options{.cluster = options_.cluster,
                                     .name = name,
                                     .accepts_losses = options_.serve_after_any_loss,
                                     .logger = &logger_,
                                     .accepted_losses = options_.accept_loss};
  options.audit_every =
      std::clamp<Duration>(options_.lease / 4, cluster::kCensusLag, options.audit_every);
  if (const std::string pinned = PinnedId(name); !pinned.empty()) {
    const std::optional<uint64_t> id = ParseCensusId(pinned);
    if (!id) {
      return absl::InvalidArgumentError(
          OptionName(name + "_id") +
          ": write the 16 hexadecimal digits that a node logs when it has verified the store");
    }
    if (Status same = CheckPinnedId(plane, name, *id); !same.ok()) return same;
    options.pinned_id = *id;
  }
  Guarded guarded{&thread, nullptr, nullptr};
  if (!options_.data.empty()) {
    auto file = CensusFile::Open(options_.data + "/" + name + "." + place + ".census", logger_);
    if (!file.ok()) {
      return Status(file.status().code(),
                    OptionName("data") + ": " + std::string(file.status().message()));
    }
    guarded.file = *std::move(file);
    options.known = guarded.file->found();
    options.on_census = std::bind_front(&CensusFile::Keep, guarded.file.get());
  }
  options.on_loss = options.on_acceptance = [this] { lost_values_.Drop(); };
  if (cluster::internal::Interruptions::Of(plane) != nullptr) options.witness = Witness();
  guarded.guard = cluster::StoreGuard::Start(plane, thread, std::move(options));
  return guarded_.emplace_back(std::move(guarded)).guard;
}

cluster::WitnessOptions NodeGuards::Witness() {
  if (!exit_proof_)
    exit_proof_.emplace(options_.data.empty() ? "" : options_.data + "/processes/witnesses");
  return {.name = (options_.datacenter.empty() ? "" : options_.datacenter + "/") + options_.node,
          .lease = options_.lease,
          .process = exit_proof_->Describe(),
          .has_exited = std::bind_front(&cluster::internal::ExitProof::ShowsExitOf, &*exit_proof_),
          .may_serve = [may_serve = may_serve_] { return may_serve->load(); }};
}

// The guard would note a loss in that store, so one mistyped id would stop all its nodes. If the store does not
// answer now, the guard still compares the ids before any grain is served.
Status NodeGuards::CheckPinnedId(cluster::ControlPlane& plane, const std::string& name,
                                 uint64_t id) const {
  const Duration timeout = options_.join_timeout;
  const StatusOr<uint64_t> other = BlockFor<uint64_t>(timeout, [&](auto done) {
    cluster::FindOtherCensusId(plane, options_.cluster, id, timeout, done);
  });
  if (other.value_or(0) == 0) return absl::OkStatus();
  return absl::FailedPreconditionError(
      OptionName(name + "_id") + ": the store has the id " + cluster::CensusIdText(*other) +
      ", not " + cluster::CensusIdText(id) + ": correct this setting or " + OptionName(name));
}

std::string NodeGuards::PinnedId(const std::string& name) const {
  if (name == kRegionStore) return "";  // the global control plane has its id
  return name == kOwnStore ? options_.control_plane_id : options_.global_control_plane_id;
}

StatusOr<std::shared_ptr<durable::StreamWitness>> NodeGuards::GuardStreams() {
  QUERN_CHECK(system_ != nullptr && stream_thread_ == nullptr);
  auto thread = remoting::AsioIo::Start({.name = "quern-streams", .spin = Duration::zero()});
  if (!thread.ok()) return thread.status();
  stream_thread_ = *std::move(thread);
  auto& shown = system_->Service<cluster::internal::StoreGuards>();
  std::shared_ptr<cluster::StoreGuard> own = shown.Own();
  if (own != nullptr && own->name() != kOwnStore) own = nullptr;
  const auto guard = std::make_shared<StreamGuard>(
      StreamGuard::Options{.plane = *records_,
                           .executor = *stream_thread_,
                           .cluster = options_.cluster,
                           .plane_guard = std::move(own),
                           .accepts_losses = options_.serve_after_any_loss,
                           .accepted_losses = options_.accept_loss,
                           .logger = logger_});
  guarded_.push_back({stream_thread_.get(), nullptr, guard});
  shown.Add(guard);
  return guard;
}

Status NodeGuards::Attach(System& system, cluster::ControlPlane& records) {
  system_ = &system;
  records_ = &records;
  for (const std::string name : {kOwnStore, kGlobalStore, kRegionStore}) {
    const auto is_it = [&](const Guarded& guarded) { return guarded.guard->name() == name; };
    if (const auto found = std::ranges::find_if(guarded_, is_it); found != guarded_.end()) {
      system.Service<cluster::internal::StoreGuards>().Add(found->guard);
    } else if (!PinnedId(name).empty()) {
      return absl::InvalidArgumentError(OptionName(name + "_id") +
                                        ": only NATS and etcd have an id, and only if they keep "
                                        "the state of this node's grains: remove the setting");
    }
  }
  return absl::OkStatus();
}

}  // namespace quern::internal
