#include "etcd_listing.h"

#include <algorithm>
#include <memory>
#include <utility>

#include <absl/strings/numbers.h>
#include <absl/strings/str_cat.h>

#include "etcd_limits.h"
#include "quern/cluster/control_plane_limits.h"
#include "quern/cluster/internal/etcd_snapshot.h"
#include "quern/cluster/keys.h"

namespace quern::cluster {
namespace {

// It is owned by the callback of its current read.
class Pager : public std::enable_shared_from_this<Pager> {
 public:
  Pager(EtcdCalls& calls, EtcdRange range, Time deadline,
        std::function<void(StatusOr<EtcdListing>)> done)
      : calls_(calls), range_(std::move(range)), deadline_(deadline), done_(std::move(done)) {}

  // Reads from `first_key` on, until there are enough records for one page of a scan. A `revision`
  // other than 0 is kept even if etcd has lost it.
  void StartScan(std::string first_key, int64_t revision) {
    pinned_revision_ = revision;
    scans_from_ = std::move(first_key);
    Start();
  }

  void Start() {
    listing_ = {.records = {}, .revision = pinned_revision_};
    next_key_ = std::max(range_.begin(), scans_from_.value_or(""));
    Read();
  }

 private:
  void Read() {
    etcd::v1::RangeRequest request;
    request.set_key(next_key_);
    request.set_range_end(range_.end());
    request.set_limit(static_cast<int64_t>(page_keys_));
    request.set_revision(listing_.revision);
    calls_.Read(request, deadline_,
                [self = shared_from_this()](const EtcdAnswer& answer) { self->OnPage(answer); });
  }

  void OnPage(const EtcdAnswer& answer) {
    const bool revision_gone =
        answer.error == EtcdError::kCompacted || answer.error == EtcdError::kFutureRevision;
    if (revision_gone && pinned_revision_ != 0) {
      return done_(absl::AbortedError(
          "etcd no longer has the revision at which the read began: repeat it, or raise "
          "--auto-compaction-retention"));
    }
    if (revision_gone && ++restarts_ <= kEtcdListRestartsMax) return Start();
    if (answer.error == EtcdError::kAnswerTooLarge && page_keys_ > 1) {
      page_keys_ = std::max<size_t>(page_keys_ / 8, 1);
      return Read();
    }
    if (!answer.status.ok()) return done_(answer.status);
    etcd::v1::RangeResponse page;
    if (!page.ParseFromString(answer.response)) {
      return done_(absl::UnavailableError("etcd's answer is malformed"));
    }
    if (listing_.revision == 0) listing_.revision = page.header().revision();
    for (const etcd::v1::KeyValue& stored : page.kvs()) {
      if (auto record = range_.RecordOf(stored)) listing_.records.push_back(*std::move(record));
    }
    if (!page.more() || page.kvs().empty()) return done_(std::move(listing_));
    next_key_ = page.kvs().rbegin()->key() + '\0';
    bytes_ += answer.response.size();
    if (scans_from_ && (listing_.records.size() >= kScanRecordsMax || bytes_ >= kStoreReadBytes)) {
      listing_.next_key = next_key_;
      return done_(std::move(listing_));
    }
    page_keys_ = std::clamp<size_t>(page_keys_ * kEtcdPageBytes / answer.response.size(), 1,
                                    kEtcdPageKeysMax);
    Read();
  }

  EtcdCalls& calls_;
  const EtcdRange range_;
  const Time deadline_;
  const std::function<void(StatusOr<EtcdListing>)> done_;
  EtcdListing listing_;
  std::optional<std::string> scans_from_;
  int64_t pinned_revision_ = 0;
  std::string next_key_;
  size_t bytes_ = 0;
  size_t page_keys_ = kEtcdPageKeysFirst;
  int restarts_ = 0;
};

}  // namespace

EtcdRange::EtcdRange(std::string table, std::string_view prefix)
    : table_(std::move(table)),
      prefix_(prefix.substr(0, prefix.size() - (prefix.ends_with('.') ? 1 : 0))) {}

// In ASCII the slash follows the dot, and the zero follows the slash.
std::string EtcdRange::end() const {
  return prefix_.empty() ? table_.substr(0, table_.size() - 1) + '0' : begin() + '/';
}

std::optional<Record> EtcdRange::RecordOf(const etcd::v1::KeyValue& stored) const {
  if (!stored.key().starts_with(table_)) return std::nullopt;
  std::string key = stored.key().substr(table_.size());
  if (!KeyHasPrefix(key, prefix_) || !ValidateKey(key).ok()) return std::nullopt;
  return Record{std::move(key), stored.value(), static_cast<uint64_t>(stored.mod_revision())};
}

void ListEtcdRange(EtcdCalls& calls, EtcdRange range, Time deadline,
                   std::function<void(StatusOr<EtcdListing>)> done) {
  std::make_shared<Pager>(calls, std::move(range), deadline, std::move(done))->Start();
}

void ScanEtcdRange(EtcdCalls& calls, EtcdRange range, const std::string& cursor, Time deadline,
                   ControlPlane::ScanCallback done) {
  const bool is_snapshot = cursor.starts_with(kEtcdSnapshotCursor);
  std::string first_key = is_snapshot ? cursor.substr(kEtcdSnapshotCursor.size()) : cursor;
  int64_t revision = 0;
  if (is_snapshot && !first_key.empty()) {
    const size_t space = first_key.find(' ');
    if (space == std::string::npos || !absl::SimpleAtoi(first_key.substr(0, space), &revision)) {
      return done(absl::InvalidArgumentError("not the cursor of a scan"));
    }
    first_key.erase(0, space + 1);
  }
  auto took = [is_snapshot, done = std::move(done)](StatusOr<EtcdListing> listing) {
    if (!listing.ok()) return done(listing.status());
    if (is_snapshot && !listing->next_key.empty()) {
      listing->next_key =
          absl::StrCat(std::string(kEtcdSnapshotCursor), listing->revision, " ", listing->next_key);
    }
    done(RecordPage{std::move(listing->records), std::move(listing->next_key)});
  };
  std::make_shared<Pager>(calls, std::move(range), deadline, std::move(took))
      ->StartScan(std::move(first_key), revision);
}

}  // namespace quern::cluster
