#include "nats_scan.h"

#include <memory>
#include <utility>
#include <vector>

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>
#include <absl/strings/str_split.h>

#include "kept_message.h"
#include "nats_listing.h"
#include "quern/cluster/control_plane_limits.h"

namespace quern::cluster {
namespace {

// Reads one page. It is owned by the callback of its current request. The cursor is "NEXT LAST KEYS UNSEEN".
// The bucket had KEYS messages at the start, of which UNSEEN were not read yet.
class PageScan : public std::enable_shared_from_this<PageScan> {
 public:
  PageScan(NatsLoop& loop, NatsRequests& requests, BatchJournal& journal, const NatsBucket& bucket,
           Duration timeout, ControlPlane::ScanCallback done)
      : loop_(loop),
        requests_(requests),
        journal_(journal),
        bucket_(bucket),
        timeout_(timeout),
        enough_at_(TimeAfter(loop.clock().Now(), timeout / 2)),
        done_(std::move(done)) {}

  void Start(const std::string& cursor) {
    if (cursor.empty()) return FindEnd();
    const std::vector<std::string> words = absl::StrSplit(cursor, ' ');
    if (words.size() < 2 || !absl::SimpleAtoi(words[0], &next_) ||
        !absl::SimpleAtoi(words[1], &last_) ||
        (words.size() > 3 &&
         !(absl::SimpleAtoi(words[2], &keys_) && absl::SimpleAtoi(words[3], &unseen_)))) {
      return done_(absl::InvalidArgumentError("not the cursor of a scan"));
    }
    first_ = next_;
    next_ > last_&& unseen_ > 0 ? ExplainUnseen() : Read();
  }

 private:
  // The server skips a message that it cannot read (server/filestore.go, firstMatching). A write or a purge is
  // another reason to miss one. This has a page of its own, so that callers get all other records first.
  void ExplainUnseen() {
    const auto took = [self = shared_from_this()](const StatusOr<StreamSummary>& summary) {
      if (!summary.ok()) return self->done_(absl::UnavailableError(summary.status().message()));
      if (summary->last_sequence != self->last_ || summary->keys < self->keys_)
        return self->done_(RecordPage());
      self->done_(UnreadableRecords(self->bucket_, absl::StrCat(self->unseen_, " of the records")));
    };
    ReadSummary(requests_, bucket_, took, timeout_ / 2);
  }

  void FindEnd() {
    const auto took = [self = shared_from_this()](const StatusOr<StreamSummary>& summary) {
      if (!summary.ok()) return self->done_(absl::UnavailableError(summary.status().message()));
      const bool counts = self->first_ == 1 && self->bucket_.max_age == Duration::zero();
      self->unseen_ = self->keys_ = counts ? summary->keys : 0;
      self->last_ = summary->last_sequence;
      self->Read();
    };
    ReadSummary(requests_, bucket_, took, timeout_ / 2);
  }

  // With any other filter, the server first matches all subjects of a block (server/filestore.go,
  // firstMatching).
  void Read() {
    requests_.Send({.subject = "$JS.API.STREAM.MSG.GET." + bucket_.stream,
                    .payload = NextMessageRequest(">", next_)},
                   timeout_ / 2, [self = shared_from_this()](const NatsAnswer& answer) {
                     const bool answered = answer.kind == NatsAnswer::Kind::kAnswered;
                     self->Took(answered ? ParseStoredMessage(answer.text) : NoAnswer(answer));
                   });
  }

  void Took(StatusOr<StoredMessage> message) {
    if (!message.ok() && !absl::IsNotFound(message.status())) return done_(message.status());
    if (!message.ok() || message->sequence > last_) {
      if (unseen_ > 0) page_.cursor = CursorAt(last_ + 1);
      return Finish();
    }
    if (unseen_ > 0) --unseen_;
    next_ = message->sequence + 1;
    bytes_ += message->value.size();
    if (!message->deleted) {
      reading_.Add(*message);
      page_.records.push_back({std::string(bucket_.KeyOf(message->subject)),
                               std::move(message->value), message->sequence});
    }
    if (++reads_ < kScanRecordsMax && bytes_ < kStoreReadBytes &&
        loop_.clock().Now() < enough_at_) {
      return Read();
    }
    page_.cursor = CursorAt(next_);
    Finish();
  }

  std::string CursorAt(uint64_t next) const {
    return absl::StrCat(next, " ", last_, " ", keys_, " ", unseen_);
  }

  void Finish() {
    journal_.Confirm(std::move(reading_), TimeAfter(enough_at_, timeout_ / 2),
                     std::bind_front(&PageScan::OnConfirmed, shared_from_this()));
  }

  // A rollback writes its records behind the end of the scan, so that end moves.
  void OnConfirmed(const StatusOr<bool>& stands) {
    if (!stands.ok()) return done_(stands.status());
    if (*stands) return done_(std::move(page_));
    reading_ = journal_.BeginReading();
    page_ = {};
    next_ = first_;
    reads_ = 0;
    bytes_ = 0;
    FindEnd();
  }

  NatsLoop& loop_;
  NatsRequests& requests_;
  BatchJournal& journal_;
  const NatsBucket& bucket_;
  const Duration timeout_;
  const Time enough_at_;
  const ControlPlane::ScanCallback done_;
  BatchJournal::Reading reading_ = journal_.BeginReading();
  uint64_t first_ = 1;
  uint64_t next_ = 1;
  uint64_t last_ = 0;
  uint64_t keys_ = 0;
  uint64_t unseen_ = 0;
  size_t reads_ = 0;
  size_t bytes_ = 0;
  RecordPage page_;
};

}  // namespace

void ScanBucket(NatsLoop& loop, NatsRequests& requests, BatchJournal& journal,
                const NatsBucket& bucket, const std::string& cursor, Duration timeout,
                ControlPlane::ScanCallback done) {
  std::make_shared<PageScan>(loop, requests, journal, bucket, timeout, std::move(done))
      ->Start(cursor);
}

}  // namespace quern::cluster
