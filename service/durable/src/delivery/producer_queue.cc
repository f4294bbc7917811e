#include "delivery/producer_queue.h"

#include <algorithm>
#include <utility>

#include <absl/strings/str_cat.h>

#include "delivery/retry.h"
#include "delivery/tickets.h"

namespace quern::delivery {

ProducerQueue::ProducerQueue(ProducerOptions options, std::string consumer, internal::Sign sign)
    : options_(std::move(options)), sign_(sign), consumer_(std::move(consumer)) {}

void ProducerQueue::Begin(Parcel record, std::optional<StateClaim> claim, WallOffset wall) {
  WindowOptions window{options_.window,     options_.window_bytes, options_.tries,
                       options_.park_after, options_.durable,      wall};
  if (options_.durable) window.bytes_max = std::min(window.bytes_max, kDurableWindowBytesMax);
  const absl::MutexLock lock(&mutex_);
  window_.emplace(window, std::move(record));
  if (claim.has_value()) stored_.emplace(*std::move(claim), *window_);
}

StatusOr<ProducerQueue::Pushed> ProducerQueue::Push(std::string bytes, bool may_wait) {
  const absl::MutexLock lock(&mutex_);
  if (closed_) return Ended();
  if (!window_->full() && (line_.empty() || !may_wait)) {
    return Pushed{.sequence = Append(std::move(bytes)), .wake = std::exchange(asleep_, false)};
  }
  if (!may_wait) return Pushed();
  line_.emplace(++last_place_, std::move(bytes));
  return Pushed{.place = last_place_};
}

uint64_t ProducerQueue::Append(std::string bytes) {
  const internal::Sign sign = internal::SignBeside(sign_, bytes);
  const uint64_t sequence = window_->Push(std::move(bytes), sign);
  if (!stored_.has_value()) window_->Release(sequence);
  return sequence;
}

uint64_t ProducerQueue::Leave(uint64_t place) {
  const absl::MutexLock lock(&mutex_);
  line_.erase(place);
  const auto admitted = admitted_.extract(place);
  return admitted.empty() ? 0 : admitted.mapped();
}

bool ProducerQueue::Close() {
  const absl::MutexLock lock(&mutex_);
  closed_ = true;
  return !end_.has_value();
}

ProducerQueue::Step ProducerQueue::Next(Time now, WallTime wall) {
  const absl::MutexLock lock(&mutex_);
  Step step;
  if (!window_.has_value() || end_.has_value()) return step;
  while (!line_.empty() && !closed_ && !window_->full()) {
    const auto first = line_.extract(line_.begin());
    admitted_[first.key()] = Append(std::move(first.mapped()));
  }
  window_->Stamp(TicketAt(wall));
  step.send = window_->Next(now, /*messages_max=*/1).has_value();
  step.park = window_->NextToPark(now);
  step.due = window_->due();
  step.finished = closed_ && window_->empty();
  asleep_ = window_->empty();
  if (stored_.has_value()) {
    step.save = stored_->Next(*window_, now, /*hurry=*/step.finished);
    if (step.save.has_value()) step.claim = stored_->claim();
    step.due = std::min(step.due, stored_->due());
    step.finished = step.finished && stored_->Holds(*window_);
    asleep_ = !stored_->saving();
  }
  return step;
}

std::optional<Parcel> ProducerQueue::TakeBatch(size_t messages_max) {
  const absl::MutexLock lock(&mutex_);
  if (end_.has_value()) return std::nullopt;
  return window_->Extend(messages_max);
}

ProducerQueue::Answered ProducerQueue::OnAnswer(const StatusOr<Confirmation>& answer, Time now) {
  const absl::MutexLock lock(&mutex_);
  SendWindow::Outcome outcome = window_->OnAnswer(answer, now);
  if (outcome.given_up.has_value() && unreported_.ok()) {
    unreported_ = absl::FailedPreconditionError(absl::StrCat(Label(), ": message ",
                                                             outcome.given_up->sequence, " was ",
                                                             outcome.given_up->why.message()));
  }
  return {std::move(outcome), window_->stalled_for(now), window_->stats().last_error};
}

ProducerQueue::Answered ProducerQueue::OnParked(const Status& parked, Time now) {
  const absl::MutexLock lock(&mutex_);
  const uint64_t sequence = window_->first();
  if (window_->OnParked(parked, now)) {
    unreported_.Update(absl::FailedPreconditionError(
        absl::StrCat(Label(), ": message ", sequence, " was parked; see it with: quern parked")));
  }
  return {{}, window_->stalled_for(now), window_->stats().last_error};
}

Status ProducerQueue::OnSaved(StatusOr<StateClaim> saved, Time now) {
  const absl::MutexLock lock(&mutex_);
  return stored_->OnSaved(std::move(saved), *window_, now);
}

void ProducerQueue::Redirect(std::string consumer) {
  const absl::MutexLock lock(&mutex_);
  consumer_ = std::move(consumer);
  window_->ForgetFailures();
  if (stored_.has_value() && !window_->empty()) stored_->Outdate();
}

void ProducerQueue::SetWakeUpError(Status why) {
  const absl::MutexLock lock(&mutex_);
  wake_up_error_ = std::move(why);
}

std::optional<std::vector<GivenUp>> ProducerQueue::End(const Status& why) {
  const absl::MutexLock lock(&mutex_);
  if (end_.has_value()) return std::nullopt;
  end_ = why;
  closed_ = true;
  if (!window_.has_value()) return std::vector<GivenUp>();
  if (!window_->empty()) unreported_ = Ended();
  return window_->Abandon(stored_.has_value() ? window_->released() : 0, why);
}

// The stream of a durable producer continues with the next one of its name.
std::optional<Parcel> ProducerQueue::Farewell() const {
  const absl::MutexLock lock(&mutex_);
  if (stored_.has_value() || !window_.has_value() || !window_->awaits_close()) return std::nullopt;
  return CloseOf(window_->stream(), window_->ticket());
}

std::optional<Status> ProducerQueue::Result(const Await& await) {
  const absl::MutexLock lock(&mutex_);
  const bool ended = end_.has_value();
  switch (await.event) {
    case Await::Event::kOpened:
      if (ended) return Prefixed("open " + Label(), *end_);
      if (window_.has_value()) return absl::OkStatus();
      break;
    case Await::Event::kRoom:
      if (closed_ || !line_.contains(await.number)) return absl::OkStatus();
      break;
    case Await::Event::kStored:
      if (!wake_up_error_.ok() && !ended && await.number >= window_->first()) break;
      if (await.number <= window_->released()) return absl::OkStatus();
      break;
    case Await::Event::kEnded:
      if (!ended) break;
      [[fallthrough]];
    case Await::Event::kSettled:
      if (await.number < window_->first()) return std::exchange(unreported_, absl::OkStatus());
      break;
  }
  if (ended) return Ended();
  return std::nullopt;
}

std::string ProducerQueue::Backlog() const {
  const absl::MutexLock lock(&mutex_);
  if (!window_.has_value()) return "it waits for its store";
  const ProducerStats stats = window_->stats();
  std::string text = absl::StrCat(stats.unconfirmed, " unconfirmed");
  if (!stats.last_error.ok()) absl::StrAppend(&text, ": ", stats.last_error.ToString());
  if (stored_.has_value() && !stored_->last_error().ok()) {
    absl::StrAppend(&text, "; the store fails: ", stored_->last_error().ToString());
  }
  if (!wake_up_error_.ok()) {
    absl::StrAppend(&text, "; the wake-up of its grain is not stored: ", wake_up_error_.ToString());
  }
  return text;
}

Status ProducerQueue::ended() const {
  const absl::MutexLock lock(&mutex_);
  return end_.has_value() ? Ended() : absl::OkStatus();
}

std::string ProducerQueue::label() const {
  const absl::MutexLock lock(&mutex_);
  return Label();
}

uint64_t ProducerQueue::last() const {
  const absl::MutexLock lock(&mutex_);
  return window_->last();
}

ProducerStats ProducerQueue::stats() const {
  const absl::MutexLock lock(&mutex_);
  return window_.has_value() ? window_->stats() : ProducerStats();
}

std::string ProducerQueue::Describe() const {
  const ProducerStats now = stats();
  return absl::StrCat(label(), "  ", now.confirmed, " confirmed, ", now.resent, " resent, ",
                      now.duplicates, " duplicates, ", now.given_up, " given up, ", Backlog());
}

std::string ProducerQueue::Label() const {
  const std::string name = options_.name.empty() ? "" : "\"" + options_.name + "\" ";
  return "producer " + name + "to " + consumer_;
}

Status ProducerQueue::Ended() const {
  if (!end_.has_value() || end_->ok()) return absl::FailedPreconditionError(Label() + " is closed");
  return absl::FailedPreconditionError(absl::StrCat(Label(), " has ended: ", end_->message()));
}

}  // namespace quern::delivery
