#include "nats_batch_recovery.h"

#include <algorithm>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "nats_listing.h"
#include "nats_writer.h"

namespace quern::cluster {
namespace {

// It is owned by the callback of its current request.
class BatchRecovery : public std::enable_shared_from_this<BatchRecovery> {
 public:
  BatchRecovery(const RecoveryLink& link, JournalHead head, Time deadline, OnSettled done)
      : link_(link), head_(std::move(head)), deadline_(deadline), done_(std::move(done)) {}

  void ReadHead() {
    ReadLastMessage(link_.requests, link_.bucket, JournalPartKey(head_.slot, 0), Left(),
                    std::bind_front(&BatchRecovery::OnHead, shared_from_this()));
  }

  void EmptyParts(uint64_t first) {
    for (uint64_t part = 0; part < head_.parts; ++part)
      writes_.push_back(EmptyJournalPart(link_.bucket, head_, part, first + part));
    is_committed_ = true;
    WriteNext();
  }

 private:
  Duration Left() const {
    return std::max<Duration>(deadline_ - link_.loop.clock().Now(), std::chrono::milliseconds(1));
  }

  void OnHead(const StatusOr<StoredMessage>& message) {
    if (!message.ok() && !absl::IsNotFound(message.status())) return done_(message.status());
    if (message.ok()) head_ = JournalHeadOf(*message).value_or(head_);
    if (head_.parts == 0) return done_(head_);
    first_ = message->sequence;
    ReadEnd();
  }

  void ReadEnd() {
    ReadLastMessage(link_.requests, link_.bucket, JournalEndKey(head_.slot), Left(),
                    std::bind_front(&BatchRecovery::OnEnd, shared_from_this()));
  }

  void OnEnd(const StatusOr<StoredMessage>& message) {
    if (!message.ok() && !absl::IsNotFound(message.status())) return done_(message.status());
    const std::optional<JournalHead> end =
        message.ok() && message->sequence > first_ ? JournalHeadOf(*message) : std::nullopt;
    if (end.has_value() && end->batch != head_.batch) return done_(*end);  // the slot is used again
    if (end.has_value() && message->sequence == last()) return EmptyParts(first_);
    if (is_fenced_) {
      ++head_.undone;
      return ReadFrom(first_);
    }
    link_.requests.Send(BatchFence(link_.bucket, head_), Left(),
                        std::bind_front(&BatchRecovery::OnFence, shared_from_this()));
  }

  void OnFence(const NatsAnswer& answer) {
    constexpr int kBatchesAreOff = 10174;
    if (answer.kind != NatsAnswer::Kind::kAnswered) return done_(NoAnswer(answer));
    const PublishAnswer fence = ParseWriteAnswer(link_.bucket, answer.text);
    is_fenced_ = fence.error_code == kBatchIsIncomplete || fence.error_code == kBatchesAreOff ||
                 fence.result.outcome == CasOutcome::kRefused;
    is_fenced_ ? ReadEnd() : Fail(fence.result.detail);
  }

  void ReadFrom(uint64_t sequence) {
    ReadNextMessage(link_.requests, link_.bucket, ">", sequence,
                    std::bind_front(&BatchRecovery::OnMessage, shared_from_this()));
  }

  // A message that is gone has been undone by another process.
  void OnMessage(StatusOr<StoredMessage> message) {
    if (!message.ok() && !absl::IsNotFound(message.status())) return done_(message.status());
    if (!message.ok() || message->sequence > last()) return WriteNext();
    if (message->Header(kBatchIdHeader) == head_.batch && !PlanUndo(*message)) {
      return done_(absl::DataLossError("stream " + link_.bucket.stream + " has a part of a " +
                                       "transaction, but not the former value of " +
                                       message->subject + ": restore a backup"));
    }
    ReadFrom(message->sequence + 1);
  }

  bool PlanUndo(StoredMessage& message) {
    const std::string key(link_.bucket.KeyOf(message.subject));
    for (uint64_t part = 0; part < head_.parts; ++part) {
      if (key != JournalPartKey(head_.slot, part)) continue;
      parts_[part] = std::move(message.value);
      writes_.push_back(EmptyJournalPart(link_.bucket, head_, part, message.sequence));
    }
    const std::optional<UndoPlace> place = UndoPlaceOf(message);
    if (!place.has_value()) return true;
    const std::string& part = parts_[place->part];
    if (place->offset > part.size() || place->length > part.size() - place->offset) return false;
    writes_.push_back(PublishRequest(link_.bucket, key, message.sequence));
    writes_.back().payload = part.substr(place->offset, place->length);
    return true;
  }

  // In reverse order, each write needs no more space than the one that it undoes, and the head comes last.
  void WriteNext() {
    if (writes_.empty()) {
      head_.parts = 0;
      return done_(head_);
    }
    NatsRequest write = std::move(writes_.back());
    writes_.pop_back();
    link_.requests.Send(std::move(write), Left(),
                        std::bind_front(&BatchRecovery::OnWritten, shared_from_this()));
  }

  void OnWritten(const NatsAnswer& answer) {
    const CasResult result = answer.kind == NatsAnswer::Kind::kAnswered
                                 ? ParseWriteAnswer(link_.bucket, answer.text).result
                                 : NoCasAnswer(answer);
    if (result.outcome == CasOutcome::kApplied || result.outcome == CasOutcome::kRefused)
      return WriteNext();
    is_committed_ ? done_(head_) : Fail(result.detail);
  }

  void Fail(const std::string& why) {
    done_(absl::UnavailableError("cannot roll back an unfinished transaction: " + why));
  }

  uint64_t last() const { return first_ + head_.messages - 1; }

  const RecoveryLink link_;
  JournalHead head_;
  const Time deadline_;
  const OnSettled done_;
  uint64_t first_ = 0;  // the sequence of the head
  bool is_fenced_ = false;
  bool is_committed_ = false;
  std::map<uint64_t, std::string> parts_;
  std::vector<NatsRequest> writes_;  // the next one is the last
};

}  // namespace

void SettleSlot(const RecoveryLink& link, const std::string& slot, Time deadline, OnSettled done) {
  std::make_shared<BatchRecovery>(link, JournalHead{slot}, deadline, std::move(done))->ReadHead();
}

void EmptyJournal(const RecoveryLink& link, JournalHead head, uint64_t sequence, Time deadline,
                  OnSettled done) {
  std::make_shared<BatchRecovery>(link, std::move(head), deadline, std::move(done))
      ->EmptyParts(sequence);
}

}  // namespace quern::cluster
