#include "event/fan_out.h"

#include "cell/turn.h"
#include "scheduler/output_gate.h"
#include "scheduler/schedule.h"
#include "scheduler/thread_headers.h"
#include "trace/tracer.h"

namespace quern::internal {

bool SendsPlainTells(const Turn& turn) {
  return turn.headers.empty() && turn.keys == nullptr && ClosedGateOf(&turn) == nullptr;
}

// The conditions are those under which PostTell() only sets the sender and posts.
bool FanOut::BeginBatch() {
  if (Worker* const worker = Worker::Current(); worker != nullptr) {
    const auto* const turn = static_cast<const Turn*>(worker->turn());
    if (turn == nullptr || !SendsPlainTells(*turn)) return false;
    turn->effects.NoteAction();
    worker->tells().End();  // the handler's earlier tells must not be overtaken
    sender_id_ = turn->cell_id;
  } else if (environment_.foreign() || environment_.forked() || Tracer::AnyRuns() ||
             ThreadHeaders::Get() != nullptr || OffloadingTurn() != nullptr) {
    return false;
  }
  left_ = kBatchMax;
  return true;
}

void FanOut::EndBatch() {
  left_ = 0;
  environment_.scheduler().ScheduleAll(&woken_);
}

// A cell may run users' code, such as a custom mailbox or the subscribers of a dead letter.
TellResult FanOut::TellAlone(Cell& cell, Envelope* envelope) {
  Pause();
  return PostTell(&cell, envelope);
}

}  // namespace quern::internal
