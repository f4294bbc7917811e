#include "cell/exclusive_section.h"

#include <algorithm>
#include <chrono>

#include "cell/reentrancy.h"
#include "scheduler/waiter.h"
#include "scheduler/worker.h"

namespace quern::internal {
namespace {

// A handler that waits for a section so long is taken to be in a deadlock with it.
constexpr Duration kSectionWaitMax = std::chrono::minutes(1);

}  // namespace

// Unless a handler is away, this one has the mailbox, and keeps it because its asks are not open.
ExclusiveSection::ExclusiveSection(const Turn& turn)
    : cell_(*turn.cell), handler_(turn.handler), holds_mailbox_(cell_.Interleaving()->has_away()) {
  cell_.Interleaving()->section = this;
  if (holds_mailbox_) cell_.Interleaving()->BeginHold();
}

ExclusiveSection::~ExclusiveSection() {
  cell_.Interleaving()->section = nullptr;
  for (Waiter* waiter : waiting_) waiter->Wake();
  cell_.EndAnswerWait(holds_mailbox_);
}

void ExclusiveSection::Await(Turn& turn) {
  if (turn.piped || turn.envelope == nullptr || turn.passes_sections || !turn.cell->reentrant())
    return;
  while (ExclusiveSection* const section = turn.cell->Interleaving()->section) {
    if (section->handler_ == turn.handler || section->is_broken_) return;
    Waiter waiter;
    section->waiting_.push_back(&waiter);
    turn.passes_sections = true;  // the end of this wait must not lead here again
    waiter.Wait(TimeAfter(turn.worker->ReadClock(), kSectionWaitMax));
    turn.passes_sections = false;
    // After a timeout, the section may have ended before this fiber has continued.
    if (turn.cell->Interleaving()->section != section ||
        std::ranges::count(section->waiting_, &waiter) == 0)
      continue;
    std::erase(section->waiting_, &waiter);
    section->is_broken_ = true;
  }
}

}  // namespace quern::internal
