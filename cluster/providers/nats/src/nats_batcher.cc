#include "nats_batcher.h"

#include <algorithm>
#include <utility>

#include <boost/json/serialize.hpp>

#include "jetstream_wire.h"
#include "json_fields.h"
#include "nats_listing.h"
#include "nats_writer.h"
#include "quern/cluster/internal/full_store.h"
#include "quern/runtime/random.h"

namespace quern::cluster {
namespace {

// A stream allows 50 open batches of 1,000 messages (nats-server, server/stream.go).
constexpr int kBatchesInFlightMax = 4;
constexpr size_t kBatchMessagesMax = 256;
constexpr size_t kSharedBatchBytesMax = 1 << 20;
constexpr int kFormerValueReadsMax = 8;  // of one batch at a time
constexpr size_t kWrittenBytesMax = 4 << 20;
constexpr Duration kStreamUpdateTimeout = std::chrono::seconds(2);

constexpr char kNoAtomicBatches[] =
    "NATS before 2.12 has no atomic batches: install nats-server 2.15.2 or later, or set "
    "state_store (QUERN_STATE_STORE) to a PostgreSQL database";

}  // namespace

Status NatsBatcher::Check() const {
  return support_ == Support::kMissing ? absl::UnimplementedError(kNoAtomicBatches) : Status();
}

void NatsBatcher::Add(Update update) {
  if (!bucket_.unsafe.empty()) return update.done(RefusedAsUnsafe(bucket_));
  waiting_.push_back(std::move(update));
  Pump();
}

void NatsBatcher::OnDisconnected() {
  support_ = Support::kUnknown;
  written_.clear();
}

// An older server would ignore the headers of a batch, and store its messages one by one.
void NatsBatcher::Pump() {
  if (waiting_.empty() || asks_stream_ || is_pumping_) return;
  if (support_ == Support::kUnknown) return AskStream("INFO", "");
  if (support_ == Support::kMissing)
    return FailWaiting({CasOutcome::kUnsent, 0, kNoAtomicBatches, /*permanent=*/true});
  is_pumping_ = true;  // a batch may end at once
  while (!waiting_.empty() && support_ == Support::kOn && in_flight_ < kBatchesInFlightMax)
    Begin(TakeBatch());
  is_pumping_ = false;
  if (support_ != Support::kOn) Pump();
}

void NatsBatcher::AskStream(const char* verb, std::string config) {
  asks_stream_ = true;
  const bool is_update = !config.empty();
  requests_.Send({.subject = std::string("$JS.API.STREAM.") + verb + "." + bucket_.stream,
                  .payload = std::move(config)},
                 kStreamUpdateTimeout,
                 [this, is_update](const NatsAnswer& answer) { OnStream(answer, is_update); });
}

void NatsBatcher::OnStream(const NatsAnswer& answer, bool was_update) {
  constexpr int kInvalidJson = 10025;  // a strict server does not know the field
  asks_stream_ = false;
  const StreamConfigAnswer stream = answer.kind == NatsAnswer::Kind::kAnswered
                                        ? ParseStreamConfig(answer.text)
                                        : StreamConfigAnswer{.error = std::string(answer.text)};
  if (stream.config.empty() && !(was_update && stream.error_code == kInvalidJson)) {
    return FailWaiting(
        {CasOutcome::kUnsent, 0,
         "cannot set allow_atomic for stream " + bucket_.stream + ": " + stream.error});
  }
  json::object config = ParseObject(stream.config).value_or(json::object());
  const bool is_on = FlagOf(config, "allow_atomic");
  if (!is_on && !was_update) {
    config["allow_atomic"] = true;
    return AskStream("UPDATE", json::serialize(config));
  }
  support_ = is_on ? Support::kOn : Support::kMissing;
  Pump();
}

void NatsBatcher::FailWaiting(const CasResult& result) {
  for (const Update& update : std::exchange(waiting_, {})) update.done(result);
}

std::vector<NatsBatcher::Update> NatsBatcher::TakeBatch() {
  std::vector<Update> batch;
  size_t messages = 0;
  size_t bytes = 0;
  for (; !waiting_.empty(); waiting_.pop_front()) {
    Update& next = waiting_.front();
    if (next.deadline <= loop_.clock().Now()) {
      next.done({CasOutcome::kUnsent, 0, "waited too long for its turn"});
      continue;
    }
    messages += next.records.size();
    for (const Record& record : next.records) bytes += record.value.size();
    if (!batch.empty() && (next.goes_alone || batch.front().goes_alone ||
                           messages > kBatchMessagesMax || bytes > kSharedBatchBytesMax))
      break;
    batch.push_back(std::move(next));
  }
  return batch;
}

Duration NatsBatcher::Left(const Batch& batch) const {
  return std::max(batch.deadline - loop_.clock().Now(), Duration(1));
}

void NatsBatcher::Begin(std::vector<Update> updates) {
  if (updates.empty()) return;
  const auto batch = std::make_shared<Batch>(Batch{std::move(updates)});
  for (const Update& update : batch->updates) {
    batch->deadline = std::min(batch->deadline, update.deadline);
    for (const Record& record : update.records) batch->records.push_back(&record);
  }
  ++in_flight_;
  if (bucket_.replicas > 1) return Send(batch);
  batch->former.resize(batch->records.size());
  ReadFormerValues(batch);
}

void NatsBatcher::ReadFormerValues(const BatchPtr& batch) {
  while (batch->looked_up < batch->former.size() && !batch->refusal.has_value()) {
    if (batch->reads == kFormerValueReadsMax) return;
    const size_t index = batch->looked_up++;
    const Record& record = *batch->records[index];
    const auto known = written_.find(record.key);
    if (known != written_.end() && known->second.revision == record.revision &&
        known->second.era == bucket_.era) {
      batch->former[index] = known->second.value;
      continue;
    }
    ++batch->reads;
    ReadLastMessage(requests_, bucket_, record.key, Left(*batch),
                    std::bind_front(&NatsBatcher::OnFormerValue, this, batch, index));
  }
  if (batch->reads != 0 || batch->updates.empty()) return;
  if (!batch->refusal.has_value()) return Send(batch);
  End(*batch, *batch->refusal, /*separates=*/batch->refusal->outcome == CasOutcome::kRefused);
}

void NatsBatcher::OnFormerValue(const BatchPtr& batch, size_t index,
                                StatusOr<StoredMessage> message) {
  --batch->reads;
  if (message.ok() && message->sequence == batch->records[index]->revision) {
    batch->former[index] = std::move(message->value);
  } else if (message.ok() || absl::IsNotFound(message.status())) {
    batch->refusal = {CasOutcome::kRefused, 0, "a record has another revision"};
  } else {
    batch->refusal = {CasOutcome::kUnsent, 0, std::string(message.status().message())};
  }
  ReadFormerValues(batch);
}

// Each message asks for an answer, because that of the commit would only call the batch incomplete.
void NatsBatcher::Send(const BatchPtr& batch) {
  const std::string id = std::to_string(SystemRandom().Next());
  std::vector<NatsRequest> messages;
  for (const Record* record : batch->records) {
    messages.push_back(PublishRequest(bucket_, record->key, record->revision));
    messages.back().payload = record->value;
  }
  if (!batch->former.empty()) {
    batch->head = journal_.Begin(id);
    AddJournal(bucket_, std::exchange(batch->former, {}), value_bytes_max_, *batch->head, messages);
  }
  for (size_t i = 0; i < messages.size(); ++i) {
    NatsConnection::Headers& headers = messages[i].headers;
    headers.emplace_back(kBatchIdHeader, id);
    headers.emplace_back(kBatchSequenceHeader, std::to_string(i + 1));
    const bool commits = i + 1 == messages.size();
    if (commits) headers.emplace_back("Nats-Batch-Commit", "1");
    requests_.Send(std::move(messages[i]), Left(*batch),
                   [this, batch, commits](const NatsAnswer& answer) {
                     commits ? OnCommit(batch, answer) : OnStaged(batch, answer);
                   });
  }
  if (!batch->head.has_value()) return;
  requests_.Send(BatchFence(bucket_, *batch->head), Left(*batch),
                 std::bind_front(&NatsBatcher::OnFence, this, batch));
}

// The server confirms a message before the commit with an empty answer.
void NatsBatcher::OnStaged(const BatchPtr& batch, const NatsAnswer& answer) const {
  const bool is_answered = answer.kind == NatsAnswer::Kind::kAnswered;
  if (batch->refusal.has_value() || (is_answered && answer.text.empty())) return;
  batch->refusal =
      is_answered ? ParseWriteAnswer(bucket_, answer.text).result : NoCasAnswer(answer);
}

void NatsBatcher::OnCommit(const BatchPtr& batch, const NatsAnswer& answer) {
  if (std::exchange(batch->is_answered, true)) return;
  const std::optional<JournalHead>& head = batch->head;
  if (answer.kind != NatsAnswer::Kind::kAnswered) {
    const CasResult result = NoCasAnswer(answer);
    if (head.has_value())
      result.outcome == CasOutcome::kUnsent ? journal_.OnRefused(*head)
                                            : journal_.OnUnanswered(*head);
    return End(*batch, result, /*separates=*/false);
  }
  CasResult result = ParseWriteAnswer(bucket_, answer.text).result;
  bucket_.Saw(result.revision);
  if (result.outcome == CasOutcome::kApplied) {
    if (head.has_value()) {
      journal_.OnCommitted(*head, result.revision--);
      Remember(*batch, result.revision);
    }
  } else if (result.outcome != CasOutcome::kRefused) {
    // With replicas the error may be that of a former leader, whose successor stores the batch.
    result = batch->refusal.value_or(result);
    result.outcome = CasOutcome::kUnknown;
    if (head.has_value()) return Settle(batch, std::move(result));
  } else if (head.has_value()) {
    journal_.OnRefused(*head);
  }
  const bool separates = result.outcome != CasOutcome::kApplied;
  End(*batch, std::move(result), separates);
}

// A server that stops within a batch does not answer its commit. Other answers to the fence than these may
// have overtaken the batch.
void NatsBatcher::OnFence(const BatchPtr& batch, const NatsAnswer& answer) {
  if (batch->is_answered || answer.kind != NatsAnswer::Kind::kAnswered) return;
  const PublishAnswer fence = ParsePublishAnswer(answer.text);
  if (fence.error_code != kBatchIsIncomplete && fence.remedy_if_full.empty()) return;
  batch->is_answered = true;
  CasResult result{CasOutcome::kUnknown, 0,
                   "stream " + bucket_.stream +
                       ": the server has no space for all records of a transaction: raise the "
                       "limits of JetStream and the account"};
  MarkStoreFull(result);
  Settle(batch, std::move(result));
}

// A rollback gives the records new revisions, so their updates cannot be sent again.
void NatsBatcher::Settle(const BatchPtr& batch, CasResult failure) {
  const JournalHead head = batch->head.value_or(JournalHead());
  journal_.OnFailed(
      head, batch->deadline,
      [this, batch, head, result = std::move(failure)](const StatusOr<JournalHead>& slot) mutable {
        const bool is_absent = slot.ok() && slot->batch != head.batch;
        if (is_absent || (slot.ok() && slot->undone > head.undone))
          result.outcome = CasOutcome::kUnsent;
        End(*batch, std::move(result), /*separates=*/is_absent);
      });
}

void NatsBatcher::Remember(const Batch& batch, uint64_t last_revision) {
  uint64_t revision = last_revision - batch.records.size();
  for (const Record* record : batch.records) {
    written_[record->key] = {++revision, bucket_.era, record->value};
    written_bytes_ += sizeof(Written) + record->key.size() + record->value.size();
    if (written_bytes_ <= kWrittenBytesMax) continue;
    written_.clear();
    written_bytes_ = 0;
  }
}

void NatsBatcher::End(Batch& batch, CasResult result, bool separates) {
  --in_flight_;
  const bool is_applied = result.outcome == CasOutcome::kApplied;
  if (!is_applied && result.outcome != CasOutcome::kRefused) support_ = Support::kUnknown;
  separates &= batch.updates.size() > 1;
  for (; !batch.updates.empty(); batch.updates.pop_back()) {
    Update& update = batch.updates.back();
    if (!separates) {
      update.done(result);
      if (is_applied) result.revision -= update.records.size();
      continue;
    }
    update.goes_alone = true;
    if (bucket_.replicas > 1) {
      update.done = [done = std::move(update.done)](CasResult second) {
        if (second.outcome == CasOutcome::kUnsent) second.outcome = CasOutcome::kUnknown;
        done(std::move(second));
      };
    }
    waiting_.push_front(std::move(update));
  }
  Pump();
}

}  // namespace quern::cluster
