#include "jetstream_loss_check.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/strings/str_cat.h>
#include <absl/synchronization/mutex.h>
#include <xxhash.h>

#include "jetstream_limits.h"

namespace quern::jetstream {
namespace {

// A server that starts, or a leader that has just been elected or replaced, may answer with an outdated state. So
// a loss has to show for this long. A sighting after a longer pause begins anew.
constexpr Duration kLossShowsFor = std::chrono::seconds(2);
constexpr Duration kLossSightingLasts = std::chrono::seconds(30);
// After a reconnect, the other nodes get this long to note their last writes, which new ones would hide. They dial and
// write their notes at least once per second.
constexpr Duration kHoldAfterReconnect = std::chrono::seconds(2);

Answer AnswerWith(Status error) {
  Answer answer;
  answer.error = std::move(error);
  return answer;
}

// The result is stored. It is 0 if the id does not tell which write has made a record.
uint64_t DigestOfId(std::string_view id) {
  return id.empty() || id.starts_with(kRestoredIdPrefix) ? 0 : XXH3_64bits(id.data(), id.size());
}

std::string_view IdIn(std::string_view headers) {
  constexpr std::string_view kLabel = "\nNats-Msg-Id: ";
  const size_t found = headers.find(kLabel);
  if (found == headers.npos) return {};
  headers.remove_prefix(found + kLabel.size());
  return headers.substr(0, headers.find('\r'));
}

uint64_t GapsIn(const Answer& state) {
  const uint64_t span = state.messages == 0 ? 0 : state.last_sequence + 1 - state.first_sequence;
  return span - std::min(span, state.messages);
}

}  // namespace

struct LossCheck::Loop {
  absl::Mutex mutex;
  cluster::NatsClient* client ABSL_GUARDED_BY(mutex) = nullptr;  // null after Close()
};

LossCheck::LossCheck(cluster::NatsClient& client, const Clock& clock,
                     std::shared_ptr<durable::StreamWitness> witness)
    : clock_(clock), witness_(std::move(witness)), loop_(std::make_shared<Loop>()) {
  const absl::MutexLock lock(&loop_->mutex);
  loop_->client = &client;
}

void LossCheck::Close() {
  const absl::MutexLock lock(&loop_->mutex);
  loop_->client = nullptr;
}

void LossCheck::OnConnected() {
  if (std::exchange(was_connected_, true)) held_until_ = clock_.Now() + kHoldAfterReconnect;
}

// The witness is asked first, so that the stream's state includes all that it knows.
void LossCheck::Run(Check check) {
  if (witness_ == nullptr) {
    const auto seen = seen_.find(check.stream);
    if (seen == seen_.end()) return check.describe(check.then);
    if (!seen->second.loss.ok()) return check.then(AnswerWith(seen->second.loss));
    return Compare(check, {}, /*is_held=*/false);
  }
  const std::string stream = check.stream;
  const auto compare = [this, check = std::move(check),
                        is_held = clock_.Now() < held_until_](const StatusOr<Marks>& recalled) {
    recalled.ok() ? Compare(check, *recalled, is_held) : check.then(AnswerWith(recalled.status()));
  };
  witness_->Recall(stream, [loop = loop_, compare](const StatusOr<Marks>& recalled) {
    const absl::MutexLock lock(&loop->mutex);
    if (loop->client != nullptr) loop->client->Post([compare, recalled] { compare(recalled); });
  });
}

// The own last write is compared too, because the witness may have a later one from after a loss.
void LossCheck::Compare(const Check& check, const Marks& recalled, bool is_held) {
  Marks& kept = seen_[check.stream].marks;
  kept.Add({.round = recalled.round});
  check.describe([=, this, own = kept](const Answer& state) {
    const bool is_missing = absl::IsNotFound(state.error);
    if (!is_missing && !state.error.ok()) return check.then(state);
    Marks all = own;
    all.Add(recalled);
    if (const std::string sign = SignOfLoss(check.stream, all, state); !sign.empty())
      return Suspect(check, all, state, sign);
    if (is_held) {
      return check.then(AnswerWith(absl::UnavailableError(
          "the server was interrupted, and the nodes are comparing it with what they know")));
    }
    std::vector<Marks> records;
    if (!is_missing && check.read != nullptr) records = {all, own};
    if (!records.empty() && own.record == all.record && own.record_id == all.record_id)
      records.pop_back();
    CompareRecords(check, state, std::move(records));
  });
}

// Without a witness, a stream that was empty when it was last seen may have got records from others since. A log
// whose beginning has gone back has undone a purge, and may show its gaps again.
std::string LossCheck::SignOfLoss(const std::string& stream, const Marks& marks,
                                  const Answer& state) const {
  const std::string subject = "the stream " + stream;
  if (!state.error.ok()) {
    if (!has_witness()) return subject + " has vanished";
    if (marks.sequence == 0) return "";
    return absl::StrCat(subject, " has vanished after record ", marks.sequence);
  }
  if (state.last_sequence < marks.sequence) {
    return absl::StrCat(subject, " has gone back from record ", marks.sequence, " to ",
                        state.last_sequence);
  }
  if (marks.first == 0 || state.first_sequence < marks.first || GapsIn(state) <= marks.gaps)
    return "";
  return absl::StrCat(subject, " has lost at least ", GapsIn(state) - marks.gaps,
                      " of its records between ", state.first_sequence, " and ",
                      state.last_sequence);
}

// A record that is gone may have been handled, or have expired.
void LossCheck::CompareRecords(const Check& check, const Answer& state, std::vector<Marks> left) {
  std::erase_if(left, [&](const Marks& marks) {
    return marks.record_id == 0 || marks.record < state.first_sequence;
  });
  if (left.empty()) {
    doubts_.erase(check.stream);
    return check.then(state);
  }
  const Marks marks = left.back();
  left.pop_back();
  check.read(marks.record, [=, this](const Answer& found) {
    if (const uint64_t id = DigestOfId(IdIn(found.headers)); id != 0 && id != marks.record_id) {
      return Suspect(check, marks, state,
                     absl::StrCat("the stream ", check.stream, " has lost record ", marks.record,
                                  ", and has another one in its place"));
    }
    if (found.error.ok() || found.error_code == kNoMessageFound ||
        absl::IsPermissionDenied(found.error))
      return CompareRecords(check, state, left);
    check.then(AnswerWith(absl::UnavailableError(found.error.message())));
  });
}

void LossCheck::Suspect(const Check& check, const Marks& marks, const Answer& state,
                        const std::string& sign) {
  // Without the code, no JetStream has answered.
  if (!state.error.ok() && state.error_code != kNoStreamFound)
    return check.then(AnswerWith(absl::UnavailableError(state.error.message())));
  const Time now = clock_.Now();
  Doubt& doubt = doubts_[check.stream];
  if (state.last_sequence >= doubt.lacks || now - doubt.last_seen > kLossSightingLasts)
    doubt = {state.last_sequence < marks.sequence ? marks.sequence : UINT64_MAX, now, now};
  doubt.last_seen = now;
  if (now - doubt.since >= kLossShowsFor) NoteLoss(check.stream, marks.round, sign);
  check.then(AnswerWith(absl::UnavailableError("it seems that " + sign)));
}

// Many stores that read a large record again would fill a slow link.
LossCheck::Write LossCheck::BeginWrite(const std::string& subject, const std::string& id,
                                       size_t bytes) const {
  Write write{.stream = subject.substr(0, subject.find('.')),
              .id = bytes <= kRereadBytesMax ? DigestOfId(id) : 0};
  if (const auto seen = seen_.find(write.stream); seen != seen_.end()) {
    write.round = seen->second.marks.round;
    write.reached = seen->second.marks.sequence;
  }
  return write;
}

// A stream gives each write a higher sequence than all that were committed before it was sent.
bool LossCheck::EndWrite(const Write& write, const DurableWrite& stored) {
  if (!stored.duplicate && stored.sequence <= write.reached) {
    NoteLoss(write.stream, write.round,
             absl::StrCat("the stream ", write.stream, " has gone back from record ", write.reached,
                          " to ", stored.sequence - 1));
    return false;
  }
  Note(write.stream, {.round = write.round,
                      .sequence = stored.sequence,
                      .record = write.id == 0 ? 0 : stored.sequence,
                      .record_id = write.id});
  return true;
}

// Only a log loses its records in their order.
void LossCheck::NoteStream(const Resource& stream, const Answer& state) {
  Marks marks{.round = seen_[stream.name].marks.round, .sequence = state.last_sequence};
  if (stream.use.has_value() && stream.use->drops_oldest) {
    marks.first = std::max<uint64_t>(state.first_sequence, 1);
    marks.gaps = GapsIn(state);
  }
  Note(stream.name, marks);
}

void LossCheck::Note(const std::string& stream, const Marks& marks) {
  seen_[stream].marks.Add(marks);
  if (has_witness()) witness_->Note(stream, marks);
}

void LossCheck::NoteLoss(const std::string& stream, uint64_t round, const std::string& sign) {
  doubts_.erase(stream);
  if (has_witness()) return witness_->NoteLoss(stream, round, sign);
  seen_[stream].loss = absl::DataLossError(
      sign +
      ": restore it, or give its records up; then restart the program or open a new "
      "JetStreamStore, which continues with what the server has");
}

}  // namespace quern::jetstream
