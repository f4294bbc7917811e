#include "quern/runtime/internal/unfinished_work.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <utility>

#include "actor/marks.h"
#include "cell/dead_letters.h"
#include "grain/grain_host.h"
#include "quern/runtime/internal/handler_access.h"
#include "quern/runtime/internal/helper_actor.h"
#include "quern/runtime/internal/step_calls.h"
#include "quern/runtime/system.h"
#include "system/backlog.h"
#include "system/graceful_stop.h"
#include "system/system_core.h"

namespace quern::internal {
namespace {

// An actor behind a blocked worker cannot count its mailbox.
constexpr Duration kMailboxCountPatience = std::chrono::milliseconds(200);

void AddBusyGrains(SystemCore& core, std::vector<UnfinishedWork>& work) {
  for (const CellPtr<Activation>& activation : core.grain_host().Living()) {
    const uint32_t mark = activation->acceptance().Mark();
    const size_t open = activation->acceptance().LeftBefore(mark);
    if (open == 0 || activation->abandoned()) continue;
    work.push_back({.place = UnfinishedWork::Place::kGrain,
                    .name = activation->Path(),
                    .instance = activation->id(),
                    .grain = activation->grain_id(),
                    .open = open,
                    .done = mark - static_cast<uint32_t>(open)});
  }
}

// The services list the work of their helpers, except for the steps of workflows.
void FindBusyActors(ActorNode& parent, bool with_steps, std::vector<CellPtr<ActorNode>>& busy) {
  Family* const family = parent.family_if_any();
  if (family == nullptr) return;
  for (CellPtr<ActorNode>& child : family->children.All()) {
    if (HasMark<HelperActor>(*child) && !(with_steps && HasMark<RunsProgramCode>(*child))) continue;
    FindBusyActors(*child, with_steps, busy);
    if (child->CountIfIdle() != size_t{0}) busy.push_back(std::move(child));
  }
}

void AddBusyActors(SystemCore& core, bool with_steps, std::vector<UnfinishedWork>& work) {
  std::vector<CellPtr<ActorNode>> busy;
  if (const CellPtr<ActorNode> root = core.SharedRoot()) FindBusyActors(*root, with_steps, busy);
  const auto queued = CountMailboxes(core, busy, nullptr, kMailboxCountPatience);
  for (size_t i = 0; i < busy.size(); ++i) {
    SenderStamp owner;
    // The mail of a named actor moves with it, but not that of its descendants.
    if (busy[i]->parent()->parent() == nullptr) busy[i]->FillSender(&owner);
    work.push_back({.place = UnfinishedWork::Place::kActor,
                    .name = busy[i]->Path(),
                    .instance = busy[i]->id(),
                    .grain = std::move(owner.grain),
                    .open = queued[i].value_or(0) + 1});
  }
  work.push_back(
      {.place = UnfinishedWork::Place::kActor, .dropped = core.dead_letters().unhandled_at_stop()});
}

}  // namespace

void AddBusyMailboxes(System& system, std::vector<UnfinishedWork>& work) {
  AddBusyGrains(*system.core(), work);
  AddBusyActors(*system.core(), system.Service<StopOfSteps>().has_begun, work);
}

// The services come first, because their messages continue to mailboxes.
std::vector<UnfinishedWork> ListUnfinishedWork(System& system) {
  SystemCore& core = *system.core();
  std::vector<UnfinishedWork> work;
  for (const SystemService* service : core.service_table().All()) service->AddUnfinished(work);
  AddBusyMailboxes(system, work);
  return work;
}

bool HasBusyGrains(System& system) {
  return std::ranges::any_of(system.core()->grain_host().Living(), [](const auto& activation) {
    return activation->acceptance().waiting() != 0 && !activation->abandoned();
  });
}

bool IsTellOfProgram(const RemoteMessage& message) {
  const Envelope* const envelope = message.get();
  return envelope != nullptr && !envelope->is_ask() &&
         !IsHousekeeping(envelope->signature->message_name);
}

void StopActorsEarly(System& system) { (void)system.core()->StopActors(); }

}  // namespace quern::internal
