#include "control_plane/stream_guard.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "quern/cluster/control_plane_limits.h"
#include "quern/cluster/internal/store_guards.h"
#include "quern/cluster/internal/store_loss_texts.h"
#include "quern/cluster/internal/typed_records.h"
#include "quern/runtime/codec.h"

namespace quern::internal {
namespace {

// A note lags by this time. The note of a loss is read as often, to see its acceptance on another node.
constexpr Duration kStreamNoteLag = std::chrono::seconds(1);
constexpr int kStreamNoteAttemptsMax = 8;

// A damaged note counts as missing, so that the next write replaces it.
StreamNote StreamNoteIn(const cluster::Record& record) {
  StreamNote note;
  return DerivedCodec<StreamNote>::Decode(record.value, &note).ok() ? note : StreamNote();
}

Status CannotCheckStream(absl::string_view why) {
  return absl::UnavailableError(cluster::internal::kCannotCheckForLoss + std::string(why));
}

}  // namespace

void StreamNote::Add(const durable::StreamMarks& other) {
  durable::StreamMarks all = marks();
  all.Add(other);
  *this = {all.round, all.sequence, all.round == round ? loss : "", all.record, all.record_id,
           all.first, all.gaps};
}

StreamGuard::StreamGuard(Options options)
    : options_(std::move(options)),
      name_(cluster::internal::kDurableStore),
      prefix_(cluster::EscapeKeyToken(options_.cluster) + ".stream"),
      executor_(std::make_shared<support::ScopedExecutor>(options_.executor)) {}

// ---- The witness

void StreamGuard::Recall(std::string stream, Recalled done) {
  executor_->Post([this, stream = std::move(stream), done = std::move(done)] {
    Read(stream, [this, stream, done](const StatusOr<cluster::Record>& read) {
      read.ok() || !known_[stream].loss.empty() ? Answer(stream, done) : done(read.status());
    });
  });
}

void StreamGuard::Answer(const std::string& stream, const Recalled& done) {
  const StreamNote& note = known_[stream];
  if (!note.loss.empty()) {
    if (!options_.accepts_losses && !IsLossAmong(note.loss, options_.accepted_losses))
      return done(cluster::internal::LossRefusal(note.loss));
    return Write(stream, AcceptanceOf(note.loss), [this, stream, done](const Status& written) {
      written.ok() ? Answer(stream, done) : done(written);
    });
  }
  const std::shared_ptr<StoreGuard>& plane = options_.plane_guard;
  if (note.sequence != 0 || plane == nullptr || plane->finding() == Finding::kIntact)
    return done(note.marks());
  plane->Verify(cluster::kStoreAttemptMax, [done, marks = note.marks()](const Status& verdict) {
    if (verdict.ok()) return done(marks);
    done(absl::IsDataLoss(verdict) ? verdict : absl::UnavailableError(verdict.message()));
  });
}

void StreamGuard::Note(const std::string& stream, const durable::StreamMarks& marks) {
  if (marks.sequence == 0 && marks.first == 0) return;
  absl::ReleasableMutexLock lock(&mutex_);
  const bool is_first = reached_.empty();
  reached_[stream].Add(marks);
  lock.Release();
  if (is_first) executor_->Post([this] { WriteSoon(); });
}

// One fault mostly hits several streams and the states, so a loss takes the id of another that is not accepted.
void StreamGuard::NoteLoss(std::string stream, uint64_t round, std::string sign) {
  executor_->Post([this, stream = std::move(stream), round, sign = std::move(sign)] {
    StreamNote note = known_[stream];
    if (!note.loss.empty() || note.round != round) return;
    std::string id = LossIdIn(health().loss);
    if (id.empty() && options_.plane_guard != nullptr)
      id = LossIdIn(options_.plane_guard->health().loss);
    note.loss = id.empty() ? WithLossId(sign, SystemRandom().Next())
                           : sign + std::string(kBeforeLossId) + id;
    Merge(stream, note);
    WriteUnstored([](const Status&) {});
  });
}

// ---- The guard

void StreamGuard::Verify(Duration /*timeout*/, Done done) {
  executor_->Post([this, done = std::move(done)] {
    const std::string loss = health().loss;
    done(loss.empty() ? Status() : cluster::internal::LossRefusal(loss));
  });
}

void StreamGuard::AcceptLoss(Duration timeout, Accepted done) {
  AcceptListed([](const std::string&) { return true; }, timeout, std::move(done));
}

void StreamGuard::AcceptLossById(std::string id, Duration timeout, Accepted done) {
  AcceptListed([id = std::move(id)](const std::string& loss) { return IsLossAmong(loss, {id}); },
               timeout, std::move(done));
}

void StreamGuard::AcceptRestore(Duration timeout, Done done) {
  AcceptLoss(timeout,
             [done = std::move(done)](const StatusOr<std::string>& end) { done(end.status()); });
}

void StreamGuard::Flush(Duration /*timeout*/, Done done) {
  executor_->Post([this, done = std::move(done)] { WriteUnstored(done); });
}

cluster::StoreHealth StreamGuard::health() const {
  const absl::MutexLock lock(&mutex_);
  return {.loss = losses_.empty() ? "" : losses_.begin()->second};
}

// Another node may have found the loss, so all notes are read.
void StreamGuard::AcceptListed(IsMeant is_meant, Duration timeout, Accepted done) {
  using Records = std::vector<cluster::Record>;
  const auto listed = [this, is_meant = std::move(is_meant),
                       done = std::move(done)](const StatusOr<Records>& notes) {
    if (!notes.ok()) return done(CannotCheckStream(notes.status().message()));
    TakeMarks();
    for (const cluster::Record& record : *notes)
      Merge(record.key.substr(record.key.rfind('.') + 1), StreamNoteIn(record));
    std::map<std::string, Edit> edits;
    std::string accepted;
    for (const auto& [stream, note] : known_) {
      if (note.loss.empty() || !is_meant(note.loss)) continue;
      edits[stream] = AcceptanceOf(note.loss);
      accepted += (accepted.empty() ? "" : ", and ") + WithoutLossId(note.loss);
    }
    WriteAll(std::move(edits), [done, accepted](const Status& written) {
      written.ok() ? done(accepted) : done(absl::DeadlineExceededError(written.message()));
    });
  };
  executor_->Post([this, timeout, listed] {
    options_.plane.List(cluster::Table::kControl, prefix_, timeout,
                        executor_->Wrap<StatusOr<Records>>(listed));
  });
}

// The wall clock raises the round above those that other nodes know, if the note was lost too.
StreamGuard::Edit StreamGuard::AcceptanceOf(std::string loss) {
  return [loss = std::move(loss)](StreamNote& note) {
    const auto now = SystemClock().WallNow().time_since_epoch() / std::chrono::milliseconds(1);
    if (note.loss == loss) note = {.round = std::max(note.round + 1, static_cast<uint64_t>(now))};
  };
}

// ---- The notes

void StreamGuard::TakeMarks() {
  absl::ReleasableMutexLock lock(&mutex_);
  const auto reached = std::exchange(reached_, {});
  lock.Release();
  for (const auto& [stream, marks] : reached) {
    StreamNote& note = known_[stream];
    const durable::StreamMarks before = note.marks();
    note.Add(marks);
    if (note.marks() != before) unstored_.insert(stream);
  }
}

void StreamGuard::Merge(const std::string& stream, const StreamNote& note) {
  StreamNote& known = known_[stream];
  const std::string before = known.loss;
  known.Add(note.marks());
  if (note.round == known.round && !note.loss.empty()) known.loss = note.loss;
  if (known.loss == before) return;
  if (known.loss.empty()) {
    options_.logger.Log(LogLevel::kWarn,
                        "a loss of a queue or topic is accepted: it continues with what is left",
                        {{"loss", before}});
  } else {
    options_.logger.Log(
        LogLevel::kError, "the store has lost state: a durable queue or topic answers DATA_LOSS",
        {{"why", known.loss}, {"advice", cluster::internal::WaysOutOf(known.loss)}});
    unstored_.insert(stream);
    WriteSoon();
  }
  const absl::MutexLock lock(&mutex_);
  losses_[stream] = known.loss;
  if (known.loss.empty()) losses_.erase(stream);
}

// A missing note has revision 0.
void StreamGuard::Read(const std::string& stream,
                       std::function<void(const StatusOr<cluster::Record>&)> then) {
  TakeMarks();
  const auto took = [this, stream, then = std::move(then)](const StatusOr<cluster::Record>& read) {
    if (!read.ok() && !absl::IsNotFound(read.status()))
      return then(CannotCheckStream(read.status().message()));
    const cluster::Record record = read.value_or(cluster::Record());
    Merge(stream, StreamNoteIn(record));
    if (known_[stream] != StreamNoteIn(record) && unstored_.insert(stream).second) WriteSoon();
    then(record);
  };
  options_.plane.Get(cluster::Table::kControl, prefix_ + "." + stream, cluster::kStoreAttemptMax,
                     executor_->Wrap<StatusOr<cluster::Record>>(took));
}

void StreamGuard::Write(const std::string& stream, const Edit& edit, const Done& done,
                        int attempt) {
  Read(stream, [=, this](const StatusOr<cluster::Record>& read) {
    if (!read.ok()) return done(read.status());
    StreamNote next = known_[stream];
    if (edit != nullptr) edit(next);
    if (next == StreamNoteIn(*read)) return done(absl::OkStatus());
    const auto written = [=, this](const cluster::CasResult& result) {
      if (result.outcome == cluster::CasOutcome::kRefused && attempt < kStreamNoteAttemptsMax)
        return Write(stream, edit, done, attempt + 1);
      if (result.outcome != cluster::CasOutcome::kApplied)
        return done(CannotCheckStream(result.detail));
      Merge(stream, next);
      if (known_[stream] == next && next.loss.empty()) unstored_.erase(stream);
      done(absl::OkStatus());
    };
    std::string value;
    DerivedCodec<StreamNote>::Encode(next, &value);
    cluster::internal::WriteRecord(options_.plane, cluster::Table::kControl, prefix_ + "." + stream,
                                   std::move(value), read->revision, cluster::kStoreAttemptMax,
                                   executor_->Wrap<cluster::CasResult>(written));
  });
}

void StreamGuard::WriteAll(std::map<std::string, Edit> edits, const Done& done) {
  if (edits.empty()) return done(absl::OkStatus());
  const auto left = std::make_shared<std::pair<size_t, Status>>(edits.size(), Status());
  for (const auto& entry : edits) {
    Write(entry.first, entry.second,
          [this, stream = entry.first, left, done](const Status& written) {
            if (!written.ok() || !known_[stream].loss.empty()) {
              unstored_.insert(stream);
              WriteSoon();
            }
            left->second.Update(written);
            if (--left->first == 0) done(left->second);
          });
  }
}

void StreamGuard::WriteUnstored(const Done& done) {
  TakeMarks();
  std::map<std::string, Edit> edits;
  for (const std::string& stream : std::exchange(unstored_, {})) edits[stream] = nullptr;
  WriteAll(std::move(edits), done);
}

void StreamGuard::WriteSoon() {
  if (std::exchange(is_scheduled_, true)) return;
  executor_->PostAfter(kStreamNoteLag, [this] {
    is_scheduled_ = false;
    WriteUnstored([](const Status&) {});
  });
}

}  // namespace quern::internal
