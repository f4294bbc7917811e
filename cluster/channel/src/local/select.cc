// Select follows the algorithm of Go's runtime: it locks all of its channels, tries the cases in a
// random order, and otherwise queues itself in each channel. The first channel to claim it wins.

#include <algorithm>
#include <functional>
#include <memory>
#include <numeric>
#include <optional>
#include <stop_token>
#include <utility>
#include <variant>
#include <vector>

#include <absl/container/fixed_array.h>
#include <absl/container/inlined_vector.h>

#include "local/channel_core.h"
#include "local/seam.h"
#include "quern/channel/internal/select_case.h"

namespace quern::channel {
namespace {

using enum CaseSpec::Kind;

constexpr size_t kInlineCases = 6;  // a Select with more allocates

ChannelCore* CoreOf(const CaseSpec& spec) {
  if (spec.kind == kReceive) return spec.receiver->end()->core.get();
  return spec.kind == kSend ? spec.sender->end()->core.get() : nullptr;
}

// Holds the locks of several channels. They are taken in the order of their addresses.
class AllLocked : public Aftermath {
 public:
  explicit AllLocked(std::span<ChannelCore* const> cores) ABSL_NO_THREAD_SAFETY_ANALYSIS
      : cores_(cores) {
    for (ChannelCore* core : cores_) core->lock().Lock();
  }
  ~AllLocked() ABSL_NO_THREAD_SAFETY_ANALYSIS {
    for (ChannelCore* core : cores_) core->lock().Unlock();
  }

 private:
  const std::span<ChannelCore* const> cores_;
};

// Ends a wait when a std::stop_token asks for the stop.
struct EndWait {
  Waiting* waiting;
  void operator()() const {
    if (waiting->Claim(Waiting::kNoCase)) waiting->parker().Unpark();
  }
};

class Selection {
 public:
  Selection(std::span<const CaseSpec> cases, Selected* selected);

  Status Run();
  // Follows a successful Run().
  void NoteReceived() const;

 private:
  struct Entry {
    // With a defaulted constructor the whole variant would be zeroed, for a fifth of the time.
    Entry() : place(std::monostate()) {}

    std::variant<std::monostate, ReceivePlace, SendCallPlace> place;
    Time due = kNever;
  };

  void Shuffle();
  bool Poll(Aftermath& after);
  bool Try(size_t index, Aftermath& after);
  Time Enqueue(Waiting& waiting, Aftermath& after);
  WaitEnd Park(Waiting& waiting, Time deadline);
  void Withdraw();

  const std::span<const CaseSpec> cases_;
  Selected& selected_;
  absl::FixedArray<Entry, kInlineCases> entries_;
  absl::FixedArray<size_t, kInlineCases> order_;
  absl::InlinedVector<ChannelCore*, kInlineCases> cores_;
  ChannelCore* first_core_ = nullptr;
  const WaitContext default_context_;
  const WaitContext* context_ = &default_context_;
};

Selection::Selection(std::span<const CaseSpec> cases, Selected* selected)
    : cases_(cases), selected_(*selected), entries_(cases.size()), order_(cases.size()) {
  for (const CaseSpec& spec : cases_) {
    ChannelCore* const core = CoreOf(spec);
    if (core == nullptr) continue;
    if (first_core_ == nullptr) first_core_ = core;
    if (context_->clock == nullptr) context_ = &core->identity().context;
    cores_.push_back(core);
  }
  std::ranges::sort(cores_, std::less());
  cores_.erase(std::unique(cores_.begin(), cores_.end()), cores_.end());
  for (size_t i = 0; i < cases_.size(); ++i) {
    const CaseSpec& spec = cases_[i];
    if (spec.kind == kTime) {
      entries_[i].due = std::min(spec.deadline, context_->DeadlineAfter(spec.timeout));
    }
  }
}

Status Selection::Run() {
  if (std::ranges::all_of(cases_, [](const CaseSpec& spec) { return spec.kind == kOff; })) {
    return absl::InvalidArgumentError("select: all cases are left out, so it would never end");
  }
  for (WaitEnd ended = WaitEnd::kWoken;;) {
    Waiting waiting(*context_, /*shared=*/true);
    Time deadline = kNever;
    {
      AllLocked locked(cores_);
      if (Poll(locked)) return absl::OkStatus();
      if (ended == WaitEnd::kCancelled) return CancelledWait();
      deadline = Enqueue(waiting, locked);
    }
    ended = Park(waiting, deadline);
    Withdraw();
    const size_t winner = waiting.winner();
    if (winner == Waiting::kNoCase) continue;
    selected_.index = winner;
    if (auto* send = std::get_if<SendCallPlace>(&entries_[winner].place)) {
      selected_.receipt = std::move(send->result);
    }
    return absl::OkStatus();
  }
}

void Selection::NoteReceived() const {
  const auto* const place = std::get_if<ReceivePlace>(&entries_[selected_.index].place);
  if (place == nullptr || place->ticket == 0) return;
  NoteTaken(*cases_[selected_.index].receiver->end(), *place->handle, place->ticket);
}

// Fisher and Yates. The stream is that of the first channel, whose lock is held.
void Selection::Shuffle() {
  std::iota(order_.begin(), order_.end(), 0);
  const uint64_t seed = first_core_ != nullptr
                            ? first_core_->NextRandom()
                            : static_cast<uint64_t>(context_->Now().time_since_epoch().count());
  for (size_t i = order_.size(); i > 1; --i) {
    std::swap(order_[i - 1], order_[(KeyWeight(seed, i) >> 32) * i >> 32]);
  }
}

bool Selection::Poll(Aftermath& after) {
  Shuffle();
  for (const size_t index : order_) {
    selected_.index = index;
    if (Try(index, after)) return true;
  }
  const auto otherwise = std::ranges::find(cases_, kOtherwise, &CaseSpec::kind);
  selected_.index = static_cast<size_t>(otherwise - cases_.begin());
  return otherwise != cases_.end();
}

bool Selection::Try(size_t index, Aftermath& after) {
  const CaseSpec& spec = cases_[index];
  Entry& entry = entries_[index];
  if (spec.kind == kReceive) {
    ReceiveEnd& end = *spec.receiver->end();
    HandleState& handle = spec.receiver->state();
    auto& place = entry.place.emplace<ReceivePlace>(&handle, spec.object);
    if (end.core->TryTake(end, place, after)) return true;
    const std::optional<CloseReason> reason = end.core->Ending(end, handle);
    if (reason.has_value()) selected_.status = end.core->EndError(*reason);
    return reason.has_value();
  }
  if (spec.kind == kSend) {
    SendEnd& end = *spec.sender->end();
    const uint64_t key_hash =
        end.options.choice == ReceiverChoice::kByKey ? HashOfKey(spec.key) : 0;
    auto& place = entry.place.emplace<SendCallPlace>(
        SendCallPlace{{{}, &end, &spec.sender->state(), spec.object, key_hash}});
    selected_.receipt = end.core->TrySend(place, end.options.timeout, after);
    return selected_.receipt.has_value();
  }
  if (spec.kind == kTime) return entry.due != kNever && context_->Now() >= entry.due;
  return spec.stop_requested != nullptr && spec.stop_requested(spec.object);
}

// Returns when the Select must look again by itself.
Time Selection::Enqueue(Waiting& waiting, Aftermath& after) {
  Time deadline = kNever;
  // The receives come first, so that they never wake a send of this same Select.
  for (const CaseSpec::Kind kind : {kReceive, kSend}) {
    for (size_t i = 0; i < cases_.size(); ++i) {
      if (cases_[i].kind != kind) continue;
      ChannelCore& core = *CoreOf(cases_[i]);
      if (kind == kReceive) {
        auto& place = std::get<ReceivePlace>(entries_[i].place);
        static_cast<Place&>(place) = {{}, &waiting, i};
        core.Enqueue(*cases_[i].receiver->end(), place, after);
      } else {
        auto& place = std::get<SendCallPlace>(entries_[i].place);
        static_cast<Place&>(place) = {{}, &waiting, i};
        core.queue().Enqueue(place);
        deadline = std::min(deadline, core.queue().next_expiry());
      }
    }
  }
  for (size_t i = 0; i < cases_.size(); ++i) {
    const bool polled = cases_[i].kind == kPolledStop;
    deadline =
        std::min(deadline, polled ? context_->DeadlineAfter(kSelectPollEvery) : entries_[i].due);
  }
  return deadline;
}

WaitEnd Selection::Park(Waiting& waiting, Time deadline) {
  // The destructor of a callback waits for its call, so none outlives `waiting`.
  std::vector<std::unique_ptr<std::stop_callback<EndWait>>> callbacks;
  for (const CaseSpec& spec : cases_) {
    if (spec.kind != kStop) continue;
    callbacks.push_back(std::make_unique<std::stop_callback<EndWait>>(
        *static_cast<std::stop_token*>(spec.object), EndWait{&waiting}));
  }
  const WaitEnd ended = waiting.parker().Park(deadline);
  if (ended != WaitEnd::kWoken && !waiting.Claim(Waiting::kNoCase)) waiting.parker().AwaitUnpark();
  return ended;
}

void Selection::Withdraw() {
  const AllLocked locked(cores_);
  for (size_t i = 0; i < cases_.size(); ++i) {
    if (auto* receive = std::get_if<ReceivePlace>(&entries_[i].place)) {
      IntrusiveList<ReceivePlace>& waiting = cases_[i].receiver->end()->inbox.waiting();
      if (waiting.Has(*receive)) waiting.Remove(*receive);
    } else if (auto* send = std::get_if<SendCallPlace>(&entries_[i].place)) {
      send->end->core->queue().Withdraw(*send);
    }
  }
}

}  // namespace

Status RunSelect(std::span<const CaseSpec> cases, Selected* selected) {
  if (Status saved = AwaitSaves(); !saved.ok()) return saved;
  Selection selection(cases, selected);
  Status status = selection.Run();
  if (status.ok()) selection.NoteReceived();
  return status;
}

}  // namespace quern::channel
