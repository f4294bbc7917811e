#include "node/retirement.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "control_plane/grain_state_record.h"
#include "control_plane/posted.h"
#include "control_plane/state_eraser.h"
#include "coordination/node_locks.h"
#include "quern/cluster/control_plane_limits.h"
#include "quern/cluster/limits.h"

namespace quern::cluster {
namespace {

constexpr Duration kSweepDelay = std::chrono::seconds(1);  // moves settle in this time
constexpr Duration kSweepCallTimeout = std::chrono::seconds(10);
constexpr Duration kSweepWait = std::chrono::milliseconds(20);
// A sweep pauses so much longer than it reads, and the next one so much longer than it has taken.
constexpr int kPausePerRead = 3;
constexpr int kRestPerSweep = 10;

}  // namespace

Retirement::Retirement(NodeContext& node, ControlPlane& plane, GrainDirectory& directory,
                       NodeLocks& locks)
    : node_(node),
      plane_(plane),
      directory_(directory),
      locks_(locks),
      eraser_(std::make_shared<StateEraser>(plane, *node.io, node.options.cluster_id,
                                            *node.options.clock, *node.options.random)) {}

Retirement::~Retirement() { eraser_->Stop(); }

bool Retirement::IsCoordinator() const {
  const Member* const coordinator = node_.view->Coordinator();
  return coordinator != nullptr && coordinator->process_id == node_.process_id;
}

void Retirement::OnView(const View* previous) {
  Update();
  const auto has_left = [&](const Member& member) {
    return node_.view->Find(member.process_id) == nullptr;
  };
  if (!sweeps_ || previous == nullptr || std::ranges::none_of(previous->members, has_left)) return;
  SweepAt(TimeAfter(node_.options.clock->Now(), kSweepDelay));
}

void Retirement::Update() {
  const View& view = *node_.view;
  locks_.UpdateErasers();
  if (std::exchange(sweeps_, IsCoordinator()) || !sweeps_) return;
  // The first member of a new cluster has had no predecessor.
  const bool is_new = view.Coordinator()->incarnation == 1 && view.lowest_level != 0;
  SweepAt(TimeAfter(node_.options.clock->Now(), is_new ? kSweepEvery : kSweepDelay));
}

void Retirement::SweepAt(Time time) {
  is_wanted_again_ |= is_sweeping_;
  time = std::max(time, rests_until_);
  if (is_sweeping_ || time >= due_) return;
  if (std::exchange(due_, time) != kNever) node_.io->Cancel(timer_);
  timer_ = node_.io->PostAfter(time - node_.options.clock->Now(), lifetime_.Guard([this] {
    due_ = kNever;
    is_sweeping_ = true;
    began_at_ = node_.options.clock->Now();
    Scan(Table::kState, "");
  }));
}

void Retirement::Scan(Table table, const std::string& cursor) {
  if (!sweeps_ || plane_.store_recreated()) return EndSweep();
  const size_t waiting = std::max(eraser_->waiting(), locks_.eraser().waiting());
  if (inspections_ > 0) return ContinueAfter(kSweepWait, table, cursor);
  if (node_.fence.IsUp() || waiting > kRetireQueueMax / 2) {
    return ContinueAfter(kSweepDelay, table, cursor);
  }
  const auto took = [=, this,
                     asked = node_.options.clock->Now()](const StatusOr<RecordPage>& page) {
    // A scan reports damaged records after all others.
    if (absl::IsDataLoss(page.status())) return OnPage(table, {}, Duration::zero());
    if (!page.ok()) return ContinueAfter(kSweepCallTimeout, table, cursor);
    OnPage(table, *page, node_.options.clock->Now() - asked);
  };
  plane_.Scan(table, cursor, kSweepCallTimeout, internal::Posted(*node_.io, lifetime_, took));
}

void Retirement::OnPage(Table table, const RecordPage& page, Duration took) {
  for (const Record& record : page.records) {
    table == Table::kState ? Examine(record) : locks_.eraser().AddOwnerOf(record.key);
  }
  if (!page.cursor.empty()) return ContinueAfter(kPausePerRead * took, table, page.cursor);
  if (table == Table::kState) return ContinueAfter(kPausePerRead * took, Table::kControl, "");
  eraser_->Review();
  EndSweep();
}

// An activation that begins after the read claims the record, and so changes its revision. Records of
// kinds that no member hosts belong to no activation, such as the queues of producers.
void Retirement::Examine(const Record& record) {
  const auto state = GrainStateRecord::Parse(record.value, record.revision);
  if (!state.ok() || state->exists() || state->epoch().home_term != 0) return;
  const StatusOr<GrainId> id = IdOfStateKey(node_.options.cluster_id, record.key);
  const auto hosts = [&](const Member& member) { return member.Hosts(id->kind); };
  if (!id.ok() || std::ranges::none_of(node_.view->members, hosts)) return;
  ++inspections_;
  const auto took = [this, key = record.key,
                     at = record.revision](const StatusOr<Location>& where) {
    --inspections_;
    if (absl::IsNotFound(where.status()) && sweeps_) eraser_->Add(key, at);
    is_wanted_again_ |= absl::IsUnavailable(where.status());
  };
  directory_.Inspect(*id, TimeAfter(node_.options.clock->Now(), kSweepCallTimeout),
                     lifetime_.Guard(took));
}

void Retirement::ContinueAfter(Duration pause, Table table, const std::string& cursor) {
  node_.io->PostAfter(pause, lifetime_.Guard([this, table, cursor] { Scan(table, cursor); }));
}

void Retirement::EndSweep() {
  const Time now = node_.options.clock->Now();
  is_sweeping_ = false;
  rests_until_ = TimeAfter(now, std::min(kRestPerSweep * (now - began_at_), kSweepEvery));
  const bool is_wanted = std::exchange(is_wanted_again_, false);
  if (sweeps_) SweepAt(TimeAfter(now, is_wanted ? kSweepDelay : kSweepEvery));
}

}  // namespace quern::cluster
