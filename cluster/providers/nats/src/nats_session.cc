#include "nats_session.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>

#include <absl/base/thread_annotations.h>
#include <absl/synchronization/mutex.h>

#include "nats_advice.h"
#include "nats_limits.h"
#include "nats_scan.h"
#include "nats_server_info.h"
#include "quern/cluster/control_plane_limits.h"
#include "quern/cluster/keys.h"
#include "security_files.h"

namespace quern::cluster {
namespace {

constexpr uint64_t kInbox = 0;  // receives replies; watches have the ids 1 and up

}  // namespace

// Protects watch handles that outlive the plane; they have nothing left to end.
struct NatsControlPlane::Session::Tether {
  absl::Mutex mutex;
  Session* session ABSL_GUARDED_BY(mutex);
};

class NatsControlPlane::Session::Handle : public WatchHandle {
 public:
  Handle(std::shared_ptr<Tether> tether, std::shared_ptr<NatsWatch> watch)
      : tether_(std::move(tether)), watch_(std::move(watch)) {}
  ~Handle() override {
    watch_->Close();
    absl::MutexLock lock(&tether_->mutex);
    Session* const session = tether_->session;
    if (session == nullptr) return;
    session->loop_.Post([session, id = watch_->id()] { session->EndWatch(id); });
  }

 private:
  const std::shared_ptr<Tether> tether_;
  const std::shared_ptr<NatsWatch> watch_;
};

NatsControlPlane::Session::Session(NatsControlPlaneOptions options, const std::string& bucket)
    : options_(std::move(options)),
      buckets_{NatsBucket(bucket + "-control", Duration::zero()),
               NatsBucket(bucket + "-lease",
                          kNatsLeaseAges * std::min(options_.lease_ttl, kLeaseLengthMax)),
               NatsBucket(bucket + "-state", Duration::zero())},
      loop_(*options_.clock,
            [this](uint64_t receiver, natsMsg* message) { OnMessage(receiver, message); }),
      connection_(loop_, {.on_connected = [this] { OnConnected(); },
                          .on_disconnected = [this](const auto& why) { OnDisconnected(why); },
                          .on_refused = [this](const Status& why) { OnRefused(why); },
                          .on_messages_dropped =
                              [this] {
                                for (const auto& [id, watch] : watches_) watch->OnGap();
                              },
                          .on_forbidden =
                              [this](const std::string& words) {
                                options_.logger->Log(
                                    LogLevel::kError,
                                    "control plane: the account lacks a permission",
                                    {{"servers", servers_}, {"why", words}});
                                const Status denied = ForbiddenSetUp(set_up_error_, words);
                                if (!denied.ok()) AnswerOpen(denied);
                              }}),
      requests_(loop_, connection_, kInbox),
      writer_(loop_, requests_, [this](const std::string& words) { OnTrouble(words); }),
      tether_(std::make_shared<Tether>()) {
  absl::MutexLock lock(&tether_->mutex);
  tether_->session = this;
}

NatsControlPlane::Session::~Session() {
  {
    absl::MutexLock lock(&tether_->mutex);
    tether_->session = nullptr;
  }
  loop_.Post([this] {
    for (const auto& [id, watch] : watches_) {
      watch->Close();
      watch->Stop();
    }
    watches_.clear();
    requests_.Close();
  });
  loop_.Stop();
  connection_.Close();
}

Status NatsControlPlane::Session::Open() {
  StatusOr<support::NatsUrls> urls = support::NatsUrls::Parse(options_.url);
  if (!urls.ok()) return urls.status();
  NatsSecurity security = options_.security;
  if (urls->has_credentials() && !security.credentials_file.empty()) {
    return absl::InvalidArgumentError(
        "the control plane's credentials_file: the url has credentials as well: remove one of "
        "them");
  }
  const auto files = SecurityFiles::Read(security, options_.clock->WallNow());
  if (!files.ok()) return files.status();
  security.tls |= urls->tls();
  servers_ = urls->text();
  addresses_ = urls->Addresses();
  requests_.Open();
  loop_.Post(
      [this] { loop_.After(options_.connect_timeout, [this] { AnswerOpen(set_up_error_); }); });
  Status started = loop_.Start("the control plane");
  if (started.ok())
    started = connection_.Start(*std::move(urls), std::move(security),
                                options_.spans_sites ? bucket(Table::kControl).stream : "");
  if (!started.ok()) return started;
  opened_.WaitForNotification();
  return open_status_;
}

void NatsControlPlane::Session::AnswerOpen(Status status) {
  if (opened_.HasBeenNotified()) return;
  open_status_ = std::move(status);
  if (!open_status_.ok()) {
    const std::string text =
        "control plane " + servers_ + ": " + std::string(open_status_.message());
    open_status_ = quern::internal::WithCausesOf(Status(open_status_.code(), text), open_status_);
  }
  opened_.Notify();
}

void NatsControlPlane::Session::OnMessage(uint64_t receiver, natsMsg* message) {
  if (receiver == kInbox) return requests_.Took(message);
  const auto found = watches_.find(receiver);
  if (found == watches_.end()) return;
  const std::shared_ptr<NatsWatch> watch = found->second;
  watch->Took(message);
}

void NatsControlPlane::Session::OnConnected() {
  refusal_ = absl::OkStatus();
  const size_t payload_max = connection_.payload_bytes_max();
  value_bytes_max_ = payload_max - std::min(payload_max, kNatsHeaderBytesMax);
  if (!set_up_) {
    set_up_error_ = absl::UnavailableError("the server is connected, but JetStream answers slowly");
    return SetUp();
  }
  options_.logger->Log(LogLevel::kInfo, "control plane reconnected", {{"servers", servers_}});
  OnInterrupted();
  for (NatsBucket& bucket : buckets_) CheckBucket(bucket);
  for (const auto& [id, watch] : std::map(watches_)) watch->OnGap();
}

void NatsControlPlane::Session::OnDisconnected(const std::string& why) {
  batcher_.OnDisconnected();
  if (set_up_) {
    options_.logger->Log(LogLevel::kWarn, "control plane disconnected",
                         {{"servers", servers_}, {"why", why}});
  }
  requests_.FailAll(NatsAnswer::Kind::kDisconnected);
}

// While the plane is being opened, wrong credentials, a lack of threads and a fork are errors for
// the caller. Later they are treated like any other outage, which ends when its cause is repaired.
void NatsControlPlane::Session::OnRefused(const Status& why) {
  set_up_error_ = why;
  if (!set_up_) {
    if (absl::IsPermissionDenied(why) || absl::IsResourceExhausted(why) ||
        absl::IsFailedPrecondition(why)) {
      AnswerOpen(why);
    }
    return;
  }
  if (refusal_ == why) return;
  refusal_ = why;
  options_.logger->Log(absl::IsPermissionDenied(why) ? LogLevel::kError : LogLevel::kWarn,
                       "control plane cannot be reached: trying again",
                       {{"servers", servers_}, {"why", std::string(why.message())}});
}

// Runs until it has succeeded once, or Open() has given up.
void NatsControlPlane::Session::SetUp() {
  if (set_up_ || opened_.HasBeenNotified() || connection_.get() == nullptr) return;
  if (options_.replicas > 1) {
    // Servers may still be starting. The check after the setup warns about those that stay silent.
    if (Status atomic = CheckReplicatedWrites(addresses_, NullLogger()); !atomic.ok())
      return AnswerOpen(atomic);
  }
  for (const NatsBucket& bucket : buckets_) {
    const Status ensured =
        EnsureBucket({connection_.get(), set_up_try_ms_}, bucket, replica_choice_);
    if (absl::IsFailedPrecondition(ensured) || absl::IsResourceExhausted(ensured)) {
      return AnswerOpen(ensured);
    }
    if (ensured.ok()) continue;
    set_up_try_ms_ = std::min(set_up_try_ms_ + kNatsSetupTryMs, kNatsSetupTryMaxMs);
    connection_.NoteUnserved();
    return SetUpLater(ensured);
  }
  for (NatsBucket& bucket : buckets_) CheckBucket(bucket);
}

void NatsControlPlane::Session::SetUpLater(Status why) {
  set_up_error_ = std::move(why);
  loop_.Cancel(set_up_timer_);
  set_up_timer_ = loop_.After(kNatsSetupPause, [this] { SetUp(); });
}

void NatsControlPlane::Session::CheckBucket(NatsBucket& bucket, int tries) {
  ReadSummary(
      requests_, bucket,
      [this, &bucket, tries, highest = bucket.highest, era = bucket.era](const auto& summary) {
        if (era != bucket.era) return CheckBucket(bucket);
        TookBucket(bucket, summary, highest, tries);
      });
}

void NatsControlPlane::Session::TookBucket(NatsBucket& bucket,
                                           const StatusOr<StreamSummary>& summary, uint64_t highest,
                                           int tries) {
  if (summary.ok()) {
    bucket.replicas = summary->replicas;
    replica_audit_.Saw(bucket.stream, *summary);
    if (summary->message_bytes_max > 0) {
      const auto limit = static_cast<size_t>(summary->message_bytes_max);
      value_bytes_max_ =
          std::min(value_bytes_max_.load(), limit - std::min(limit, kNatsHeaderBytesMax));
    }
  }
  if (!set_up_) {
    if (!summary.ok()) return SetUpLater(absl::UnavailableError(summary.status().message()));
    bucket.created = summary->created;
    bucket.Saw(summary->last_sequence);
    set_up_ = std::ranges::none_of(buckets_, [](const auto& b) { return b.created.empty(); });
    if (!set_up_) return;
    for (NatsBucket& one : buckets_) settings_audit_.Follow(one);
    // Existing buckets may have replicas that this call did not request.
    const bool replicated =
        std::ranges::any_of(buckets_, [](const auto& b) { return b.replicas > 1; });
    return AnswerOpen(replicated ? CheckReplicatedWrites(addresses_, *options_.logger)
                                 : CheckOneStore(addresses_));
  }
  if (absl::IsNotFound(summary.status())) return TookMissingBucket(bucket);
  if (absl::IsCancelled(summary.status())) return;
  if (!summary.ok()) return Doubt(bucket);
  bucket.missing = false;
  const std::string before = std::exchange(bucket.created, summary->created);
  // After an edit and a restart, a single server before 2.15 gives a stream the time of its previous
  // start (2.10.29, server/filestore.go, UpdateConfig). Leases are never that old, and may be forgotten.
  const bool may_be_redated = summary->replicas == 1 && summary->last_sequence >= highest &&
                              (summary->has_older_record || bucket.max_age > Duration::zero());
  if (!before.empty() && before != summary->created && !may_be_redated) {
    bucket.highest = summary->last_sequence;
    ++bucket.era;
    LostWrites(bucket, "control plane bucket was rebuilt: its records are others");
    return Recreate(bucket);  // an operator may have created it without what watches need
  }
  if (summary->last_sequence >= highest) return bucket.Saw(summary->last_sequence);
  if (bucket.replicas > 1 && tries < kNatsBehindTriesMax) {
    loop_.After(kNatsBehindPause, [this, &bucket, tries] { CheckBucket(bucket, tries + 1); });
    return;
  }
  WentBack(bucket, summary->last_sequence);
}

void NatsControlPlane::Session::TookMissingBucket(NatsBucket& bucket) {
  if (!std::exchange(bucket.missing, true)) {
    LostWrites(bucket, "control plane lost a bucket: its records are gone");
  }
  Recreate(bucket);
}

void NatsControlPlane::Session::Recreate(NatsBucket& bucket) {
  if (!options_.recreates_buckets || connection_.get() == nullptr) return;
  const Status created =
      EnsureBucket({connection_.get(), kNatsSetupTryMs}, bucket, replica_choice_);
  if (!created.ok()) OnTrouble(std::string(created.message()));
  Doubt(bucket);
}

// A stream gives each write a higher sequence than all that were committed before it was sent.
ControlPlane::CasCallback NatsControlPlane::Session::Observed(NatsBucket& bucket, std::string key,
                                                              CasCallback done) {
  if (&bucket != &this->bucket(Table::kState)) key.clear();
  return [this, &bucket, key = std::move(key), highest = bucket.highest, era = bucket.era,
          done = std::move(done)](CasResult result) {
    if (result.outcome == CasOutcome::kUnsent) Doubt(bucket);
    if (result.outcome == CasOutcome::kApplied && result.revision <= highest && era == bucket.era) {
      WentBack(bucket, result.revision);
      Doubt(bucket);
    }
    if (result.outcome == CasOutcome::kApplied && !key.empty() && era == bucket.era)
      witness_.Note(key, result.revision);
    done(std::move(result));
  };
}

void NatsControlPlane::Session::OnInterrupted() {
  witness_.Doubt();
  interruptions_.Report();
}

// The server of the bucket may be another one than that of the connection, and restart while that lasts.
void NatsControlPlane::Session::OnUnserved(Table table) {
  Doubt(bucket(table));
  if (table == Table::kState && requests_.connected()) OnInterrupted();
}

// A bucket may be deleted or replaced while the connection lasts. A new connection checks all buckets.
void NatsControlPlane::Session::Doubt(NatsBucket& bucket) {
  if (connection_.get() == nullptr || std::exchange(bucket.doubted, true)) return;
  loop_.After(kNatsDoubtPause, [this, &bucket] {
    bucket.doubted = false;
    CheckBucket(bucket);
  });
}

// Losses that have not been noticed yet are forgotten too, by starting over with each bucket.
void NatsControlPlane::Session::ForgetLostWrites() {
  ++forgets_;
  loop_.Post([this] {
    for (NatsBucket& bucket : buckets_) {
      bucket.created.clear();
      bucket.highest = 0;
      ++bucket.era;
      CheckBucket(bucket);
    }
    store_recreated_ = false;
    --forgets_;
  });
}

void NatsControlPlane::Session::WentBack(NatsBucket& bucket, uint64_t sequence) {
  bucket.highest = sequence;
  ++bucket.era;
  ++bucket.losses;
  // Lost leases need no alarm, because their holders write them again.
  if (bucket.max_age == Duration::zero()) {
    LostWrites(bucket, "control plane bucket went back: writes that it had acknowledged are gone");
  }
  for (const auto& [id, watch] : std::map(watches_)) watch->OnGap();
}

void NatsControlPlane::Session::LostWrites(NatsBucket& bucket, const char* what) {
  store_recreated_ = true;
  interruptions_.Report();
  options_.logger->Log(LogLevel::kError, what, {{"stream", bucket.stream}, {"servers", servers_}});
}

void NatsControlPlane::Session::LogDamage(const Status& why) {
  if (std::exchange(damage_, why) == why) return;
  options_.logger->Log(LogLevel::kError, "control plane has a damaged record", {{"why", why}});
}

// Logs each reason once, until a write has succeeded again.
void NatsControlPlane::Session::OnTrouble(const std::string& words) {
  if (trouble_ == words) return;
  trouble_ = words;
  if (words.empty()) return;
  std::string why = words;
  if (IsAtStorageLimit(words)) why += kStorageLimitAdvice;
  options_.logger->Log(LogLevel::kError, "control plane refuses writes",
                       {{"servers", servers_}, {"why", why}});
}

void NatsControlPlane::Session::Mutate(Table table, NatsMutation mutation, bool creates,
                                       Duration timeout, CasCallback done) {
  loop_.Post([this, table, mutation = std::move(mutation), creates, timeout,
              done = std::move(done)]() mutable {
    if (Status valid = ValidateKey(mutation.key); !valid.ok()) {
      return done({CasOutcome::kUnsent, 0, std::string(valid.message())});
    }
    // For JetStream an expected sequence of 0 means "no message". Here it cannot match, because
    // no record has revision 0.
    if (mutation.expected == 0 && !creates)
      return done({CasOutcome::kRefused, 0, "no record is at revision 0"});
    done = Observed(bucket(table), mutation.key, std::move(done));
    const auto write = creates ? &NatsWriter::Create : &NatsWriter::Write;
    (writer_.*write)(bucket(table), std::move(mutation), TimeAfter(loop_.clock().Now(), timeout),
                     std::move(done));
  });
}

void NatsControlPlane::Session::UpdateAll(std::vector<Record> records, Duration timeout,
                                          CasCallback done) {
  loop_.Post([this, records = std::move(records), timeout, done = std::move(done)]() mutable {
    if (records.empty()) return done({CasOutcome::kApplied, 0, ""});
    for (const Record& record : records) {
      if (!ValidateKey(record.key).ok() || record.revision == 0)
        return done({CasOutcome::kRefused, 0, "there is no such record"});
    }
    batcher_.Add({std::move(records), TimeAfter(loop_.clock().Now(), timeout),
                  Observed(bucket(Table::kState), "", std::move(done))});
  });
}

void NatsControlPlane::Session::Get(Table table, std::string key, Duration timeout,
                                    GetCallback done) {
  loop_.Post([this, table, key = std::move(key), timeout, done = std::move(done)]() mutable {
    if (Status valid = ValidateKey(key); !valid.ok()) return done(std::move(valid));
    reader_.Get(bucket(table), key, timeout,
                [this, table, done = std::move(done)](StatusOr<Record> record) {
                  if (absl::IsUnavailable(record.status())) OnUnserved(table);
                  if (absl::IsDataLoss(record.status())) LogDamage(record.status());
                  done(std::move(record));
                });
  });
}

void NatsControlPlane::Session::List(Table table, std::string prefix, Duration timeout,
                                     ListCallback done) {
  loop_.Post([this, table, prefix = std::move(prefix), timeout, done = std::move(done)]() mutable {
    if (Status valid = prefix.empty() ? absl::OkStatus() : ValidateKey(prefix + "x"); !valid.ok())
      return done(std::move(valid));
    reader_.List(bucket(table), prefix, timeout,
                 [this, table, done = std::move(done)](StatusOr<std::vector<Record>> records) {
                   if (!records.ok() && !absl::IsCancelled(records.status())) Doubt(bucket(table));
                   done(std::move(records));
                 });
  });
}

void NatsControlPlane::Session::Count(Table table, Duration timeout, CountCallback done) {
  loop_.Post([this, table, timeout, done = std::move(done)]() mutable {
    auto took = [this, table, timeout,
                 done = std::move(done)](const StatusOr<StreamSummary>& summary) {
      if (summary.ok()) return TookCount(table, *summary, timeout, done);
      if (!absl::IsNotFound(summary.status()) && !absl::IsUnavailable(summary.status()))
        return done(summary.status());
      OnUnserved(table);
      done(absl::UnavailableError(summary.status().message()));
    };
    ReadSummary(requests_, bucket(table), std::move(took), timeout);
  });
}

void NatsControlPlane::Session::TookCount(Table table, const StreamSummary& summary,
                                          Duration timeout, const CountCallback& done) {
  const RecordCount count{summary.keys, summary.last_sequence, {}, /*includes_deleted=*/true};
  if (table != Table::kState) return done(count);
  const std::string before = std::exchange(state_leader_, summary.leader + summary.leader_since);
  if (!before.empty() && before != state_leader_) OnInterrupted();
  if (interruptions_.IsBeingChecked()) witness_.Doubt();  // another node may have seen one
  witness_.Check(count.revision, timeout, [this, count, done](const StatusOr<bool>& is_lost) {
    if (!is_lost.ok()) return done(is_lost.status());
    if (*is_lost) WentBack(bucket(Table::kState), count.revision);
    done(count);
  });
}

void NatsControlPlane::Session::Scan(Table table, std::string cursor, Duration timeout,
                                     ScanCallback done) {
  loop_.Post([this, table, cursor = std::move(cursor), timeout, done = std::move(done)]() mutable {
    ScanBucket(loop_, requests_, journal_, bucket(table), cursor, timeout, std::move(done));
  });
}

std::unique_ptr<WatchHandle> NatsControlPlane::Session::Watch(Table table, std::string prefix,
                                                              WatchCallback on_event) {
  auto watch =
      std::make_shared<NatsWatch>(++last_receiver_, loop_, connection_, requests_, bucket(table),
                                  std::move(prefix), options_.watch_audit, std::move(on_event));
  loop_.Post([this, watch] {
    watches_[watch->id()] = watch;
    watch->Start();
  });
  return std::make_unique<Handle>(tether_, std::move(watch));
}

void NatsControlPlane::Session::PlaceLeaders(std::vector<std::string> servers) {
  loop_.Post([this, servers = std::move(servers)] {
    for (const NatsBucket& bucket : buckets_) leaders_.Look(bucket, servers);
  });
}

void NatsControlPlane::Session::EndWatch(uint64_t id) {
  const auto found = watches_.find(id);
  if (found == watches_.end()) return;
  found->second->Stop();
  watches_.erase(found);
}

}  // namespace quern::cluster
