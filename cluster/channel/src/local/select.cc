// Select tries its cases in a random order, and otherwise queues itself in each channel. The first
// channel to claim it wins. That is the algorithm of Go's runtime (runtime/select.go), which begins by
// locking all channels. Here a channel is locked when its case is tried, and stays locked. So a Select
// pays only for the cases that it tries, and one that finds none ready has seen that at one instant.

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <utility>
#include <variant>
#include <vector>

#include <absl/container/fixed_array.h>

#include "local/channel_core.h"
#include "local/seam.h"
#include "quern/channel/internal/select_case.h"

namespace quern::channel {
namespace {

using enum CaseSpec::Kind;
using CaseSpecs = std::span<const CaseSpec>;

constexpr size_t kInlineCases = 6;  // a Select with more allocates

ChannelCore* CoreOf(const CaseSpec& spec) {
  if (spec.kind == kReceive) return spec.receiver->end()->core.get();
  return spec.kind == kSend ? spec.sender->end()->core.get() : nullptr;
}

SendPlace PlaceOfSend(const CaseSpec& spec) {
  SendEnd& end = *spec.sender->end();
  const uint64_t key_hash = end.options.choice == ReceiverChoice::kByKey ? HashOfKey(spec.key) : 0;
  return {{}, &end, &spec.sender->state(), spec.object, key_hash};
}

// Holds the locks of some channels of a Select. It cannot deadlock, because it waits for a lock only
// while it holds none, or only those with lower addresses.
class CaseLocks : public Aftermath {
 public:
  explicit CaseLocks(CaseSpecs cases) : cases_(cases), cores_(cases.size()) {}
  [[gnu::always_inline]] ~CaseLocks() { UnlockAll(); }

  // Locks the channel of a case. Returns false if it had to release the other locks for that. It then
  // holds those of all cases.
  [[gnu::always_inline]] bool Add(ChannelCore& core) ABSL_NO_THREAD_SAFETY_ANALYSIS {
    if (held_ == 0) {
      core.lock().Lock();
    } else if (holds_all_) {
      return true;
    } else if (!core.lock().TryLock()) {  // the holder may also be an earlier case
      LockAllInOrder();
      return false;
    }
    cores_.data()[held_++] = &core;
    return true;
  }

  // Does the work of the destructor now.
  void Release() {
    UnlockAll();
    Run();
  }

 private:
  [[gnu::always_inline]] void UnlockAll() ABSL_NO_THREAD_SAFETY_ANALYSIS {
    for (ChannelCore* core : std::span(cores_.data(), std::exchange(held_, 0)))
      core->lock().Unlock();
  }

  [[gnu::noinline]] void LockAllInOrder() ABSL_NO_THREAD_SAFETY_ANALYSIS {
    UnlockAll();
    const auto first = cores_.begin();
    auto last = first;
    for (const CaseSpec& spec : cases_) {
      if (ChannelCore* const core = CoreOf(spec); core != nullptr) *last++ = core;
    }
    std::sort(first, last, std::less());
    held_ = static_cast<size_t>(std::unique(first, last) - first);
    for (ChannelCore* core : std::span(first, held_)) core->lock().Lock();
    holds_all_ = true;
  }

  const CaseSpecs cases_;
  absl::FixedArray<ChannelCore*, kInlineCases> cores_;
  size_t held_ = 0;
  bool holds_all_ = false;
};

// Ends a wait when a std::stop_token asks for the stop.
struct EndWait {
  Waiting* waiting;
  void operator()() const {
    if (waiting->Claim(Waiting::kNoCase)) waiting->parker().Unpark();
  }
};

// A Select that waits in the queues of its channels.
class QueuedSelect {
 public:
  // Queues all cases. It needs their locks. The wait ends at `deadline` at the latest.
  QueuedSelect(CaseSpecs cases, const WaitContext& context, Time deadline, Aftermath& after);

  // Waits, and leaves the queues.
  WaitEnd Await();
  // Stores the result of the case that has won, and returns true, if there is one.
  bool TakeResult(Selected& selected);

 private:
  struct Entry {
    // With a defaulted constructor the whole variant would be zeroed.
    Entry() : place(std::monostate()) {}

    std::variant<std::monostate, ReceivePlace, SendCallPlace> place;
  };

  void Withdraw(size_t index);

  const CaseSpecs cases_;
  Waiting waiting_;
  Time deadline_;
  size_t slack_ = 0;
  absl::FixedArray<Entry, kInlineCases> entries_;
};

QueuedSelect::QueuedSelect(CaseSpecs cases, const WaitContext& context, Time deadline,
                           Aftermath& after)
    : cases_(cases),
      waiting_(context, /*shared=*/true),
      deadline_(deadline),
      entries_(cases.size()) {
  // The receives come first, so that they never wake a send of this same Select.
  for (size_t i = 0; i < cases_.size(); ++i) {
    const CaseSpec& spec = cases_[i];
    if (spec.kind != kReceive) continue;
    auto& place = entries_[i].place.emplace<ReceivePlace>(&spec.receiver->state(), spec.object);
    static_cast<Place&>(place) = {{}, &waiting_, i};
    CoreOf(spec)->Enqueue(*spec.receiver->end(), place, after);
    slack_ = std::max(slack_, spec.receiver->end()->inbox.TakeSlack());
  }
  for (size_t i = 0; i < cases_.size(); ++i) {
    const CaseSpec& spec = cases_[i];
    if (spec.kind != kSend) continue;
    auto& place = entries_[i].place.emplace<SendCallPlace>(SendCallPlace{PlaceOfSend(spec)});
    static_cast<Place&>(place) = {{}, &waiting_, i};
    SendQueue& queue = CoreOf(spec)->queue();
    queue.Enqueue(place);
    deadline_ = std::min(deadline_, queue.next_expiry());
  }
}

WaitEnd QueuedSelect::Await() {
  // The destructor of a callback waits for its call, so none outlives `waiting_`.
  std::vector<std::unique_ptr<std::stop_callback<EndWait>>> callbacks;
  for (const CaseSpec& spec : cases_) {
    if (spec.kind != kStop) continue;
    callbacks.push_back(std::make_unique<std::stop_callback<EndWait>>(
        *static_cast<std::stop_token*>(spec.object), EndWait{&waiting_}));
  }
  Parker& parker = waiting_.parker();
  const WaitEnd ended = parker.Park(deadline_, /*cancellable=*/true, slack_);
  if (ended != WaitEnd::kWoken && !waiting_.Claim(Waiting::kNoCase)) parker.AwaitUnpark();
  // The call is decided, so the other channels only drop its places, and need not be locked together.
  // The winner's channel has removed that place before it has woken the call.
  for (size_t i = 0; i < cases_.size(); ++i) {
    if (i != waiting_.winner()) Withdraw(i);
  }
  return ended;
}

void QueuedSelect::Withdraw(size_t index) {
  if (auto* receive = std::get_if<ReceivePlace>(&entries_[index].place)) {
    ReceiveEnd& end = *cases_[index].receiver->end();
    const SpinLockHolder holder(end.core->lock());
    if (end.inbox.waiting().Has(*receive)) end.inbox.waiting().Remove(*receive);
  } else if (auto* send = std::get_if<SendCallPlace>(&entries_[index].place)) {
    const SpinLockHolder holder(send->end->core->lock());
    send->end->core->queue().Withdraw(*send);
  }
}

bool QueuedSelect::TakeResult(Selected& selected) {
  const size_t winner = waiting_.winner();
  if (winner == Waiting::kNoCase) return false;
  selected.index = winner;
  if (auto* send = std::get_if<SendCallPlace>(&entries_[winner].place)) {
    selected.receipt = std::move(send->result);
  } else if (auto* receive = std::get_if<ReceivePlace>(&entries_[winner].place);
             receive != nullptr && receive->ticket != 0) {
    NoteTaken(*cases_[winner].receiver->end(), *receive->handle, receive->ticket);
  }
  return true;
}

class Selection {
 public:
  Selection(CaseSpecs cases, Selected* selected)
      : cases_(cases), selected_(*selected), order_(cases.size()) {}

  Status Run();

 private:
  void Shuffle();
  bool Poll(CaseLocks& locks);
  Status Await(CaseLocks& locks, bool& done);
  bool TryReceive(const CaseSpec& spec, Aftermath& after);
  bool TryOther(const CaseSpec& spec, Aftermath& after);
  const WaitContext& Context() const;
  Time DueOf(const CaseSpec& spec) const;
  Time NextLook() const;

  const CaseSpecs cases_;
  Selected& selected_;
  absl::FixedArray<size_t, kInlineCases> order_;
  uint64_t ticket_ = 0;     // of the value that Poll() has received
  Time began_ = kNever;     // the first reading of the clock, which precedes the first wait
  bool cancelled_ = false;  // the last wait; a case that is ready still wins
};

[[gnu::always_inline]] inline Status Selection::Run() {
  for (bool done = false; !done;) {
    Shuffle();
    CaseLocks locks(cases_);
    if (Poll(locks)) [[likely]]
      break;
    if (Status status = Await(locks, done); !status.ok()) return status;
  }
  if (ticket_ != 0) {
    const ReceiveHandle& handle = *cases_[selected_.index].receiver;
    NoteTaken(*handle.end(), handle.state(), ticket_);
  }
  return absl::OkStatus();
}

// Waits after Poll() has failed. Sets `done` unless the cases must be tried again.
[[gnu::noinline]] Status Selection::Await(CaseLocks& locks, bool& done) {
  if (std::ranges::all_of(cases_, [](const CaseSpec& spec) { return spec.kind == kOff; })) {
    return absl::InvalidArgumentError("select: all cases are left out, so it would never end");
  }
  if (cancelled_) return CancelledWait();
  QueuedSelect queued(cases_, Context(), NextLook(), locks);
  locks.Release();
  cancelled_ = queued.Await() == WaitEnd::kCancelled;
  done = queued.TakeResult(selected_);
  return absl::OkStatus();
}

// The inside-out form of Fisher and Yates. The stream is that of the first channel.
[[gnu::always_inline]] inline void Selection::Shuffle() {
  if (cases_.empty()) return;
  ChannelCore* first = nullptr;
  for (size_t i = 0; first == nullptr && i < cases_.size(); ++i) first = CoreOf(cases_[i]);
  uint64_t random = first != nullptr ? first->NextRandom()
                                     : KeyWeight(Context().Now().time_since_epoch().count(), 0);
  size_t* const order = order_.data();
  order[0] = 0;
  for (size_t i = 1; i < cases_.size(); ++i) {
    if (i > 1) random = KeyWeight(random, i);
    const size_t other = (random >> 32) * (i + 1) >> 32;
    order[i] = i;
    std::swap(order[i], order[other]);
  }
}

// Performs the first case of the order that is ready. If none is, all channels are locked.
[[gnu::always_inline]] inline bool Selection::Poll(CaseLocks& locks) {
  for (size_t tried = 0; tried < cases_.size();) {
    selected_.index = order_[tried++];
    const CaseSpec& spec = cases_[selected_.index];
    if (ChannelCore* const core = CoreOf(spec); core != nullptr && !locks.Add(*core)) {
      // The earlier cases may have become ready. A new order would favour channels without contention.
      tried = 0;
    } else if (spec.kind == kReceive ? TryReceive(spec, locks) : TryOther(spec, locks)) {
      return true;
    }
  }
  const auto otherwise = std::ranges::find(cases_, kOtherwise, &CaseSpec::kind);
  selected_.index = static_cast<size_t>(otherwise - cases_.begin());
  return otherwise != cases_.end();
}

[[gnu::always_inline]] inline bool Selection::TryReceive(const CaseSpec& spec, Aftermath& after) {
  ReceiveEnd& end = *spec.receiver->end();
  ReceivePlace place(&spec.receiver->state(), spec.object);
  if (end.core->TryTake(end, place, after)) {
    ticket_ = place.ticket;
    return true;
  }
  const std::optional<CloseReason> reason = end.core->Ending(end, *place.handle);
  if (reason.has_value()) selected_.status = end.core->EndError(*reason);
  return reason.has_value();
}

bool Selection::TryOther(const CaseSpec& spec, Aftermath& after) {
  if (spec.kind == kSend) {
    SendPlace place = PlaceOfSend(spec);
    selected_.receipt = place.end->core->TrySend(place, place.end->options.timeout, after);
    return selected_.receipt.has_value();
  }
  if (spec.kind != kTime) return spec.stop_requested != nullptr && spec.stop_requested(spec.object);
  if (spec.deadline == kNever && spec.timeout == Duration::max()) return false;
  const Time now = Context().Now();
  if (began_ == kNever) began_ = now;
  return now >= DueOf(spec);
}

// Returns the context of the first channel that has a clock, or else of the last one.
const WaitContext& Selection::Context() const {
  static const WaitContext& of_caller = *new WaitContext;  // never destroyed
  const WaitContext* context = &of_caller;
  for (size_t i = 0; context->clock == nullptr && i < cases_.size(); ++i) {
    if (const ChannelCore* core = CoreOf(cases_[i])) context = &core->identity().context;
  }
  return *context;
}

Time Selection::DueOf(const CaseSpec& spec) const {
  if (spec.timeout == Duration::max()) return spec.deadline;
  return std::min(spec.deadline, TimeAfter(began_, spec.timeout));
}

// Returns when the Select must try its timers and tokens again. All cases must have been tried.
Time Selection::NextLook() const {
  Time look = kNever;
  for (const CaseSpec& spec : cases_) {
    if (spec.kind == kTime) look = std::min(look, DueOf(spec));
    if (spec.kind == kPolledStop) look = std::min(look, Context().DeadlineAfter(kSelectPollEvery));
  }
  return look;
}

}  // namespace

Status RunSelect(std::span<const CaseSpec> cases, Selected* selected) {
  if (Status saved = AwaitSaves(); !saved.ok()) return saved;
  return Selection(cases, selected).Run();
}

}  // namespace quern::channel
