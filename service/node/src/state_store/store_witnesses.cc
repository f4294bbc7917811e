#include "state_store/store_witnesses.h"

#include <chrono>
#include <cstddef>
#include <utility>

#include "quern/cluster/internal/blocking_calls.h"
#include "quern/runtime/codec.h"
#include "quern/support/backoff.h"

namespace quern::internal {

// Stored. It has one mark per run, and the one that was written last is at the end.
struct WitnessedMarks {
  std::vector<StoreMark> marks = {};
};

namespace {

constexpr Duration kWitnessLag = std::chrono::seconds(1);
constexpr Duration kWitnessTimeout = std::chrono::seconds(1);
constexpr Duration kWitnessRetryPause = std::chrono::milliseconds(100);
// The mark that is written last need not be the latest pulse, so a few are kept.
constexpr size_t kWitnessedMarksMax = 4;

// A damaged record has none, and is replaced.
std::vector<StoreMark> MarksIn(const cluster::Record& record) {
  WitnessedMarks stored;
  if (!Codec<WitnessedMarks>::Decode(record.value, &stored).ok()) return {};
  return std::move(stored.marks);
}

void AppendMark(const StoreMark& mark, std::vector<StoreMark>& marks) {
  if (marks.size() >= kWitnessedMarksMax) marks.erase(marks.begin());
  marks.push_back(mark);
}

}  // namespace

StatusOr<std::unique_ptr<StoreWitnesses>> StoreWitnesses::Open(Options options) {
  std::unique_ptr<StoreWitnesses> self(new StoreWitnesses(std::move(options)));
  if (self->options_.plane != nullptr) {
    if (Status opened = self->OpenPlane(); !opened.ok()) return opened;
  }
  if (self->options_.path.empty()) return self;
  auto file = CensusFile::Open(self->options_.path, self->options_.logger);
  if (!file.ok()) return file.status();
  self->file_ = *std::move(file);
  if (const cluster::KnownCensus& found = self->file_->found(); found.id != 0) {
    const absl::MutexLock lock(&self->mutex_);
    self->news_.push_back({found.id, found.round, found.records});
  }
  return self;
}

StoreWitnesses::StoreWitnesses(Options options) : options_(std::move(options)) {}

StoreWitnesses::~StoreWitnesses() {
  if (thread_ == nullptr) return;
  thread_->Stop();
  Exchange(/*is_due=*/false);
}

Status StoreWitnesses::OpenPlane() {
  const Time deadline = TimeAfter(SystemClock().Now(), options_.timeout);
  StatusOr<cluster::Record> record;
  for (Duration timeout = kWitnessTimeout;; timeout += kWitnessRetryPause) {
    record = ReadControl(*options_.plane, options_.key, timeout);
    if (record.ok()) break;
    if (SystemClock().Now() >= deadline) {
      return absl::UnavailableError("cannot read " + options_.key + " from the control plane: " +
                                    std::string(record.status().message()));
    }
    PauseThread(kWitnessRetryPause);
  }
  auto thread = remoting::AsioIo::Start({.name = "quern-witness", .spin = Duration::zero()});
  if (!thread.ok()) return thread.status();
  thread_ = *std::move(thread);
  const absl::MutexLock lock(&mutex_);
  news_ = MarksIn(*record);
  if (!news_.empty()) last_seen_ = news_.back();
  ExchangeLater();
  return absl::OkStatus();
}

std::vector<StoreMark> StoreWitnesses::TakeNews() {
  const absl::MutexLock lock(&mutex_);
  return std::exchange(news_, {});
}

void StoreWitnesses::Keep(const StoreMark& mark) {
  if (file_ != nullptr) file_->Keep({mark.id, mark.round, mark.position});
  const absl::MutexLock lock(&mutex_);
  const bool is_new_round = std::exchange(kept_, mark).round != mark.round;
  if (is_new_round && thread_ != nullptr) thread_->Post([this] { Exchange(/*is_due=*/false); });
}

void StoreWitnesses::ExchangeLater() {
  thread_->PostAfter(support::Jittered(kWitnessLag, SystemRandom()), [this] {
    Exchange(SystemClock().Now() - read_at_ >= options_.read_every);
    ExchangeLater();
  });
}

// After a failure, or a race with another node, the next call writes the mark.
void StoreWitnesses::Exchange(bool is_due) {
  absl::ReleasableMutexLock lock(&mutex_);
  const StoreMark own = kept_;
  lock.Release();
  if (own.id == 0 || (own == written_ && !is_due)) return;
  StatusOr<cluster::Record> record = ReadControl(*options_.plane, options_.key, kWitnessTimeout);
  if (!record.ok()) return;
  read_at_ = SystemClock().Now();
  std::vector<StoreMark> marks = MarksIn(*record);
  const bool writes = own != written_ || marks.empty();
  std::erase_if(marks, [&own](const StoreMark& mark) {
    return mark.round < own.round || (mark.round == own.round && mark.run() == own.run());
  });
  if (!marks.empty() && marks.back() != last_seen_) {
    last_seen_ = marks.back();
    const absl::MutexLock news_lock(&mutex_);
    news_ = {last_seen_};
  }
  if (!writes) return;
  AppendMark(own, marks);
  record->value.clear();
  Codec<WitnessedMarks>::Encode({std::move(marks)}, &record->value);
  if (WriteControl(*options_.plane, *record, kWitnessTimeout).ok()) written_ = own;
}

}  // namespace quern::internal
