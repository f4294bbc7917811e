#include "site.h"

#include <ostream>
#include <stdexcept>

namespace quern::storm {
namespace {

constexpr size_t kStashCapacity = 4096;

struct Provider : Grain<ProviderApi> {
  Status On(const Wait& wait) { return SleepFor(FromMillis(wait.ms)); }
};

}  // namespace

Millis Stage::Now() const {
  return start == kNever ? 0 : (clock->Now() - start) / std::chrono::milliseconds(1);
}

void Stage::Trace(int node, const std::string& text) const {
  if (trace != nullptr) *trace << Seconds(Now()) << " node-" << node << ": " << text << std::endl;
}

void Stage::Note(Change change, const Piece& piece) const {
  if (file != nullptr) file->Append(change, piece, Now());
}

void Stage::GiveUp(int id, const Status& why) {
  const absl::MutexLock lock(&mutex);
  ledger.pieces[id].given_up = why;
  if (!why.ok()) Note(Change::kGivenUp, ledger.pieces[id]);
}

std::string Site::Kind(std::string_view role) const {
  return NameOf(stream->feature) + "." + std::string(role);
}

Status Site::Work(const Job& job, System& system, const std::string& worker) const {
  Piece& work = piece(job.id);
  if (job.is_light) return absl::OkStatus();
  if (stage->trace != nullptr)
    stage->Trace(node, worker + " begins piece " + std::to_string(job.id));
  stage->Note(Change::kBegun, work);
  if (++work.tries <= work.throws) throw std::runtime_error("the piece is bad");

  const Millis now = stage->Now();
  const auto trouble = [&](EventKind kind) {
    return work.key == 0 && work.role != Role::kImpatient
               ? stage->ledger.Find(kind, stream->feature, now)
               : nullptr;
  };
  if (trouble(EventKind::kOutage) != nullptr) return absl::UnavailableError("the provider is down");
  Millis takes = work.role == Role::kImpatient ? 0 : stream->work_ms;
  if (const Trouble* slow = trouble(EventKind::kSlow)) takes = slow->event.amount;
  if (const Trouble* hang = trouble(EventKind::kHang)) {
    takes = hang->until - now;
    if (const Millis timeout = hang->event.amount; timeout != 0 && timeout < takes) {
      const Status waited = SleepFor(FromMillis(timeout));
      return waited.ok() ? absl::DeadlineExceededError("the provider does not answer") : waited;
    }
    // The waits of concurrent handlers would add up in the provider.
    if (stream->reentrant != 0) return SleepFor(FromMillis(takes));
  }
  if (stream->nested == 0) return takes == 0 ? Status() : SleepFor(FromMillis(takes));
  const std::string key = Kind(worker) + "@" + std::to_string(node);
  return system.Grain<ProviderApi>(key).Ask(Wait{takes}, kLongTimeout);
}

Status Site::Finish(int id, const Status& result) const {
  Piece& work = piece(id);
  if (stage->trace != nullptr) {
    stage->Trace(node, "piece " + std::to_string(id) + " ends: " + result.ToString());
  }
  if (!result.ok()) return Interrupt(id, result);
  if (++work.times_done == 1) work.done = stage->Now();
  stage->Note(Change::kDone, work);
  return result;
}

Status Site::Interrupt(int id, const Status& error) const {
  const absl::MutexLock lock(&stage->mutex);
  piece(id).interrupted = error;
  stage->Note(Change::kInterrupted, piece(id));
  return error;
}

bool Site::IsClosed() const {
  return stage->ledger.Find(EventKind::kStash, stream->feature, stage->Now()) != nullptr;
}

GrainOptions Site::OptionsOfGrains(std::string_view role) const {
  GrainOptions options{.kind = Kind(role),
                       .mailbox_capacity = static_cast<size_t>(stream->mailbox)};
  if (stream->idle_ms != 0) options.idle_timeout = FromMillis(stream->idle_ms);
  if (stream->reentrant != 0) options.reentrancy = Reentrancy::kAllowAll;
  GrainPlacement& placement = options.placement;
  placement.strategy = static_cast<PlacementStrategy>(stream->placement);
  if (stream->eager != 0) placement.relocation = Relocation::kEager;
  if (stream->scope == kGlobalByRule || stream->scope == kMirrored) {
    placement.scope = GrainScope::kGlobal;
  }
  if (stream->scope == kMirrored) placement.home_state = HomeState::kMirrored;
  if (stream->scope == kPerDatacenter) placement.scope = GrainScope::kDatacenter;
  return options;
}

SpawnOptions Site::OptionsOfActors() const {
  SpawnOptions options{.passivate_after = FromMillis(stream->idle_ms),
                       .passivate_after_messages = static_cast<uint64_t>(stream->deactivate_every),
                       .stash_capacity = kStashCapacity};
  if (stream->mailbox != 0) options.mailbox = BoundedMailbox(stream->mailbox);
  options.dependencies =
      std::make_shared<Extensions>(Extensions().With(std::make_shared<Site>(*this)));
  return options;
}

std::function<Status(System&)> ProviderKind() {
  return [](System& system) {
    return system.Host<Provider>({.placement = {.scope = GrainScope::kDatacenter}});
  };
}

}  // namespace quern::storm
