#include "etcd_records.h"

#include <algorithm>
#include <utility>

#include <absl/strings/str_replace.h>

#include "etcd_limits.h"
#include "quern/cluster/keys.h"

namespace quern::cluster {
namespace {

constexpr char kMalformed[] = "etcd's answer is malformed";
// A count visits each key of etcd's index in memory, so a larger store is counted less often.
constexpr Duration kCountReusePerRecord = std::chrono::microseconds(10);

CasResult TooLarge(size_t bytes, const std::string& limit) {
  return {.outcome = CasOutcome::kUnsent,
          .detail = "the value has " + std::to_string(bytes) + " bytes, etcd takes " + limit +
                    ": store less, or raise its --max-request-bytes and end the url with "
                    "?max_request_bytes= and that number; a proxy before it may have a limit too",
          .permanent = true};
}

etcd::v1::TxnRequest Transaction(const std::string& key, EtcdMutation mutation) {
  etcd::v1::TxnRequest request;
  etcd::v1::TxnRequest::Compare& compare = *request.add_compare();
  compare.set_target(etcd::v1::TxnRequest::Compare::MOD);
  compare.set_key(key);
  compare.set_mod_revision(static_cast<int64_t>(mutation.expected.value_or(0)));
  etcd::v1::TxnRequest::Operation& operation = *request.add_success();
  if (mutation.value) {
    operation.mutable_request_put()->set_key(key);
    operation.mutable_request_put()->set_value(*std::move(mutation.value));
  } else {
    operation.mutable_request_delete_range()->set_key(key);
  }
  return request;
}

}  // namespace

std::string EtcdRecords::Root(const EtcdUrl& url, std::string_view cluster) {
  const std::string name =
      absl::StrReplaceAll(EscapeKeyToken(cluster), {{EscapeKeyToken("."), "."}});
  return url.prefix + "/" + name + "/";
}

EtcdRecords::EtcdRecords(EtcdLink& link, EtcdCalls& calls, std::string root,
                         size_t request_bytes_max, Logger& logger)
    : link_(link),
      calls_(calls),
      root_(std::move(root)),
      logger_(logger),
      configured_bytes_max_(request_bytes_max - kEtcdRequestOverheadBytes),
      value_bytes_max_(configured_bytes_max_) {}

std::string EtcdRecords::KeyOf(Table table, std::string_view key) const {
  const char* const name = table == Table::kControl ? "control/"
                           : table == Table::kLease ? "lease/"
                                                    : "state/";
  return (root_ + name).append(key);
}

void EtcdRecords::Get(Table table, const std::string& key, Time deadline,
                      ControlPlane::GetCallback done) {
  if (Status valid = ValidateKey(key); !valid.ok()) return done(std::move(valid));
  etcd::v1::RangeRequest request;
  request.set_key(KeyOf(table, key));
  calls_.Read(request, deadline, [this, key, done = std::move(done)](const EtcdAnswer& answer) {
    if (!answer.status.ok()) return done(answer.status);
    etcd::v1::RangeResponse found;
    if (!found.ParseFromString(answer.response)) return done(absl::UnavailableError(kMalformed));
    link_.history().Saw(found.header());
    if (found.kvs().empty()) return done(absl::NotFoundError("there is no record " + key));
    etcd::v1::KeyValue& stored = *found.mutable_kvs(0);
    link_.history().SawRecord(stored.key(), stored.mod_revision());
    done(Record{key, std::move(*stored.mutable_value()),
                static_cast<uint64_t>(stored.mod_revision())});
  });
}

void EtcdRecords::List(Table table, const std::string& prefix, Time deadline,
                       ControlPlane::ListCallback done) {
  if (Status valid = ValidateKey(prefix + "x"); !valid.ok()) return done(std::move(valid));
  ListEtcdRange(calls_, Range(table, prefix), deadline,
                [done = std::move(done)](StatusOr<EtcdListing> listing) {
                  if (!listing.ok()) return done(listing.status());
                  done(std::move(listing->records));
                });
}

void EtcdRecords::Count(Table table, Time deadline, ControlPlane::CountCallback done) {
  const EtcdRange range = Range(table, "");
  etcd::v1::RangeRequest request;
  request.set_key(range.begin());
  request.set_range_end(range.end());
  request.set_count_only(true);
  calls_.Read(request, deadline, [done = std::move(done)](const EtcdAnswer& answer) {
    if (!answer.status.ok()) return done(answer.status);
    etcd::v1::RangeResponse found;
    if (!found.ParseFromString(answer.response) || !found.has_header() || found.count() < 0) {
      return done(absl::UnavailableError(kMalformed));
    }
    done(RecordCount{static_cast<uint64_t>(found.count()),
                     static_cast<uint64_t>(found.header().revision()),
                     SaturatingMultiply(kCountReusePerRecord, found.count())});
  });
}

void EtcdRecords::Write(EtcdMutation mutation, Time deadline, ControlPlane::CasCallback done) {
  if (Status valid = ValidateKey(mutation.key); !valid.ok()) {
    return done({CasOutcome::kUnsent, 0, std::string(valid.message())});
  }
  // For etcd, revision 0 means "no record".
  if (mutation.expected == 0) return done({CasOutcome::kRefused, 0, "no record is at revision 0"});
  const bool puts = mutation.value.has_value();
  const size_t bytes = puts ? mutation.value->size() : 0;
  if (bytes > value_bytes_max_) return done(TooLarge(bytes, std::to_string(value_bytes_max_)));
  const std::string key = KeyOf(mutation.table, mutation.key);
  auto took = [this, key, puts, bytes, creates = !mutation.expected.has_value(),
               done = std::move(done)](const EtcdAnswer& answer) {
    CasResult result =
        answer.status.ok() ? Answered(answer, puts ? key : "") : Failed(answer, bytes);
    result.adds_record = creates && result.outcome == CasOutcome::kApplied;
    done(std::move(result));
  };
  calls_.Write(Transaction(key, std::move(mutation)), deadline, std::move(took));
}

// All keys of one Txn get the same revision. By default it may have 128 of them (etcd, --max-txn-ops).
void EtcdRecords::WriteAll(std::vector<Record> records, Time deadline,
                           ControlPlane::UpdateAllCallback done) {
  etcd::v1::TxnRequest request;
  std::string key;
  for (Record& record : records) {
    if (!ValidateKey(record.key).ok() || record.revision == 0)
      return done({CasOutcome::kRefused, 0, "there is no such record"}, {});
    key = KeyOf(Table::kState, record.key);
    request.MergeFrom(
        Transaction(key, {Table::kState, "", std::move(record.value), record.revision}));
  }
  const size_t bytes = request.ByteSizeLong();
  if (bytes > value_bytes_max_) return done(TooLarge(bytes, std::to_string(value_bytes_max_)), {});
  calls_.Write(
      request, deadline,
      [this, key, bytes, count = records.size(), done = std::move(done)](const EtcdAnswer& answer) {
        const CasResult result = answer.status.ok() ? Answered(answer, key) : Failed(answer, bytes);
        done(result, std::vector(count, result.revision));
      });
}

CasResult EtcdRecords::Answered(const EtcdAnswer& answer, const std::string& put) {
  etcd::v1::TxnResponse response;
  if (!response.ParseFromString(answer.response) || !response.has_header()) {
    return {CasOutcome::kUnknown, 0, kMalformed};
  }
  const int64_t revision = response.header().revision();
  link_.history().Saw(response.header());
  if (!response.succeeded()) return {CasOutcome::kRefused, 0, "at another revision"};
  if (!put.empty()) {
    link_.history().SawRecord(put, revision);
    logged_ = EtcdError::kNone;
  }
  return {CasOutcome::kApplied, static_cast<uint64_t>(revision), ""};
}

CasResult EtcdRecords::Failed(const EtcdAnswer& answer, size_t value_bytes) {
  if (answer.error == EtcdError::kRequestTooLarge && value_bytes > 0) {
    value_bytes_max_ = std::min(value_bytes_max_.load(), value_bytes - 1);
    return TooLarge(value_bytes, "fewer");
  }
  std::string detail(answer.status.message());
  if (answer.error == EtcdError::kNoSpace) {
    detail +=
        ": run etcdctl compact, defrag and alarm disarm, and start etcd with "
        "--auto-compaction-retention";
  } else if (answer.error == EtcdError::kForbidden) {
    detail += ": the user needs a role with readwrite for the prefix " + root_;
  } else if (answer.error == EtcdError::kCorrupt) {
    detail += ": replace the member that etcdctl alarm list names, then run etcdctl alarm disarm";
  }
  const bool lasting = answer.error == EtcdError::kNoSpace ||
                       answer.error == EtcdError::kForbidden || answer.error == EtcdError::kCorrupt;
  if (lasting && std::exchange(logged_, answer.error) != answer.error) {
    logger_.Log(LogLevel::kError, "control plane refuses writes",
                {{"endpoint", link_.address()}, {"why", detail}});
  }
  return {MayHaveRun(answer.error) ? CasOutcome::kUnknown : CasOutcome::kUnsent, 0, detail};
}

}  // namespace quern::cluster
