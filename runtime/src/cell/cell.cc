// The default implementations of Cell's virtual functions.

#include "quern/runtime/internal/cell.h"

#include <absl/strings/str_cat.h>

#include "quern/runtime/network_port.h"
#include "scheduler/output_gate.h"

namespace quern::internal {

void Cell::FillSender(SenderStamp* stamp) const { stamp->actor_id = id_; }

Status Cell::Request(LifeOrder) {
  return absl::FailedPreconditionError(
      absl::StrCat("restart or suspend ", Path(), ": it is a grain or a router"));
}

CellPtr<Cell> Cell::Handler() { return {}; }

Status Cell::StopAndWait(Duration) {
  return absl::FailedPreconditionError(absl::StrCat("stop ", Path(), " and wait: it is a grain"));
}

void PostStop(Cell& cell) {
  OutputGate* const gate = ClosedGateOf(CurrentScheduledTurn());
  if (gate == nullptr) return cell.RequestStop();
  gate->Pass([held = CellPtr<Cell>::Share(&cell)](const Status& saved) {
    if (saved.ok()) held->RequestStop();
  });
}

void Cell::PostChain(MailboxNode* first, MailboxNode* last) {
  last->next.store(nullptr, std::memory_order_relaxed);
  for (MailboxNode* node = first; node != nullptr;) {
    auto* envelope = static_cast<Envelope*>(node);
    node = node->next.load(std::memory_order_relaxed);
    Post(envelope);
  }
}

}  // namespace quern::internal
