#include "grain/wake_state.h"

#include <algorithm>
#include <utility>

#include "grain/grain_lock.h"
#include "grain/step_ledger.h"
#include "quern/runtime/context.h"
#include "quern/runtime/internal/erasure.h"
#include "quern/runtime/internal/unchecked_reads.h"
#include "quern/runtime/internal/wake_up_users.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/system.h"
#include "record/record.h"

namespace quern::internal {
namespace {

void RunWake(void* record, Envelope* envelope, Context& context) {
  const auto& wake = *static_cast<const WakeState*>(envelope->message());
  StatusOr<bool> done =
      record == nullptr ? StatusOr<bool>(true) : static_cast<Record*>(record)->OnWake(wake);
  if (wake.may_end && done.value_or(false)) {
    done = context.system().Service<WakeUpUsers>().LetEnd(context.path());
  }
  if (envelope->is_ask()) return AnswerWith<bool>(envelope, std::move(done));
  if (done.ok()) return;
  // This is no dead letter: the program has not sent the tell, and the wake-up entry repeats it.
  context.logger().Log(LogLevel::kInfo,
                       "the outbox of a grain was not saved; it is tried again later",
                       {{"why", done.status().ToString()}});
}

void RunAddLayout(void* record, Envelope* envelope, Context&) {
  AnswerWith<bool>(envelope, record == nullptr ? StatusOr<bool>(false)
                                               : static_cast<Record*>(record)->AddLayout());
}

void RunErase(void* /*record*/, Envelope* envelope, Context&) {
  StatusOr<ErasedRecord> erased =
      EraseOwnRecord(OwnActivation::Get().value().id(), envelope->deadline()).value();
  if (envelope->is_ask()) AnswerWith<ErasedRecord>(envelope, std::move(erased));
}

// The handlers of those calls may have called further grains.
void RunForgetReplies(void* erased_record, Envelope* envelope, Context& context) {
  const auto& ids = static_cast<const workflow::ForgetReplies*>(envelope->message())->ids;
  auto& ledger = context.system().Service<StepLedger>();
  for (const std::string& id : ids) ledger.Finish(id, /*was_repeated=*/false);
  auto* const record = static_cast<Record*>(erased_record);
  if (record != nullptr && record->host() != nullptr) record->parts().replies().ForgetSteps(ids);
}

StatusOr<HistoryPage> PageAfter(Record& record, uint64_t after) {
  constexpr size_t kPageEventsMax = 256;
  HistoryPage page{.last = record.parts().events().saved()};
  size_t bytes = 0;
  const auto add = [&](const StoredEvent& event) {
    page.events.push_back({event.number, event.time, event.type, event.data});
    bytes += event.data.size();
    return bytes < kFollowedPageBytes ? absl::OkStatus() : absl::CancelledError("the page is full");
  };
  Status read =
      ReadSavedEvents(record, {std::min(after, page.last) + 1, page.last, kPageEventsMax}, add);
  if (!read.ok() && bytes < kFollowedPageBytes) return read;
  return page;
}

void RunReadHistory(void* erased_record, Envelope* envelope, Context& context) {
  if (!envelope->is_ask()) return;
  auto* const record = static_cast<Record*>(erased_record);
  const auto read = *static_cast<const ReadHistory*>(envelope->message());
  if (record == nullptr || record->host() == nullptr || !record->host()->options().keep_events) {
    return AnswerWith<HistoryPage>(
        envelope,
        StatusOr<HistoryPage>(absl::FailedPreconditionError(
            "the grain keeps no events: it needs a History or a Journal, and keep_events")));
  }
  if (!record->host()->options().filters.empty() && !context.Header(kUncheckedReadHeader).empty()) {
    return AnswerWith<HistoryPage>(
        envelope, StatusOr<HistoryPage>(absl::PermissionDeniedError(
                      "the kind has filters, which cannot guard a stream of its history: let the "
                      "hook http.authenticate decide who may read it")));
  }
  if (!read.waits) return AnswerWith<HistoryPage>(envelope, PageAfter(*record, read.after));
  NewEvents& events = record->parts().events();
  if (events.saved() != read.after)
    return AnswerWith<HistoryPage>(envelope, StatusOr<HistoryPage>(HistoryPage()));
  events.Watch(Deferred<HistoryPage>(DeferredReply(envelope, context)));
}

}  // namespace

const WireTable& WakeStateWire() { return kWireTable<RecordApi>; }
const WireTable& LockWire() { return kWireTable<transaction::LockApi>; }

Thunk WakeStateHandler(const Envelope& envelope) {
  if (envelope.signature == &kSignature<bool(AddLayout)>) return &RunAddLayout;
  if (envelope.signature == &kSignature<ErasedRecord(EraseRecord)>) return &RunErase;
  if (envelope.signature == &kSignature<HistoryPage(ReadHistory)>) return &RunReadHistory;
  if (envelope.signature == &kSignature<void(workflow::ForgetReplies)>) return &RunForgetReplies;
  return envelope.signature == &kSignature<bool(WakeState)> ? &RunWake
                                                            : GrainLock::HandlerOf(envelope);
}

}  // namespace quern::internal
