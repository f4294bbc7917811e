#include "nats_scan.h"

#include <memory>
#include <utility>

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>

#include "nats_listing.h"
#include "quern/cluster/control_plane_limits.h"

namespace quern::cluster {
namespace {

// Reads one page. It is owned by the callback of its current request. The cursor is "NEXT LAST".
class PageScan : public std::enable_shared_from_this<PageScan> {
 public:
  PageScan(NatsLoop& loop, NatsRequests& requests, const NatsBucket& bucket, Duration timeout,
           ControlPlane::ScanCallback done)
      : loop_(loop),
        requests_(requests),
        bucket_(bucket),
        timeout_(timeout),
        enough_at_(TimeAfter(loop.clock().Now(), timeout / 2)),
        done_(std::move(done)) {}

  void Start(const std::string& cursor) {
    if (const size_t space = cursor.find(' '); space != std::string::npos &&
                                               absl::SimpleAtoi(cursor.substr(0, space), &next_) &&
                                               absl::SimpleAtoi(cursor.substr(space), &last_)) {
      return Read();
    }
    if (!cursor.empty()) return done_(absl::InvalidArgumentError("not the cursor of a scan"));
    const auto took = [self = shared_from_this()](const StatusOr<StreamSummary>& summary) {
      if (!summary.ok()) return self->done_(absl::UnavailableError(summary.status().message()));
      self->last_ = summary->last_sequence;
      self->Read();
    };
    ReadSummary(requests_, bucket_, took, timeout_ / 2);
  }

 private:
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
    if (!message.ok() || message->sequence > last_) return done_(std::move(page_));
    next_ = message->sequence + 1;
    bytes_ += message->value.size();
    if (!message->deleted) {
      page_.records.push_back({std::string(bucket_.KeyOf(message->subject)),
                               std::move(message->value), message->sequence});
    }
    if (++reads_ < kScanRecordsMax && bytes_ < kStoreReadBytes &&
        loop_.clock().Now() < enough_at_) {
      return Read();
    }
    page_.cursor = absl::StrCat(next_, " ", last_);
    done_(std::move(page_));
  }

  NatsLoop& loop_;
  NatsRequests& requests_;
  const NatsBucket& bucket_;
  const Duration timeout_;
  const Time enough_at_;
  const ControlPlane::ScanCallback done_;
  uint64_t next_ = 1;
  uint64_t last_ = 0;
  size_t reads_ = 0;
  size_t bytes_ = 0;
  RecordPage page_;
};

}  // namespace

void ScanBucket(NatsLoop& loop, NatsRequests& requests, const NatsBucket& bucket,
                const std::string& cursor, Duration timeout, ControlPlane::ScanCallback done) {
  std::make_shared<PageScan>(loop, requests, bucket, timeout, std::move(done))->Start(cursor);
}

}  // namespace quern::cluster
