#include "map/map_service.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "map/replica.h"
#include "messaging/callback_gate.h"
#include "quern/support/backoff.h"

namespace quern::gossip {
namespace {

constexpr Duration kFirstSyncPause = std::chrono::milliseconds(100);
constexpr Duration kSyncTimeout = std::chrono::seconds(10);

// The keys that one callback has still to be told about.
struct Watcher {
  std::set<std::string> keys;
  std::function<void()> trigger;
};

WallTime TimeOf(uint64_t unix_ns) {
  return WallTime(Duration(std::min<uint64_t>(unix_ns, Duration::max().count())));
}

}  // namespace

// Connects a Replica to its peers. Writes are broadcast. For anti-entropy it sends its digest to a
// random peer, which replies with the buckets that differ; each member repairs only itself. Every
// message carries the wall clock of its sender, by which the Replica judges steps of its own.
class MapService : public std::enable_shared_from_this<MapService> {
 public:
  MapService(MapParts parts, std::string_view name, const MapOptions& options)
      : parts_(std::move(parts)),
        put_type_(std::string(kServicePrefix) + "put." + std::string(name)),
        sync_type_(std::string(kServicePrefix) + "sync." + std::string(name)),
        interval_(options.sync_interval),
        replica_(parts_.roster->self_id(), parts_.bridge->clock(), options.tombstone_retention) {}

  ~MapService() {
    if (!started_) return;
    parts_.dispatcher->RemoveService(sync_type_);
    parts_.dispatcher->RemoveService(put_type_);
  }

  // Returns false if the name is taken.
  bool Start() {
    started_ = parts_.dispatcher->AddService(put_type_, Weakly(&MapService::OnPut));
    if (!started_) return false;
    parts_.dispatcher->AddService(sync_type_, Weakly(&MapService::OnDigest));
    parts_.bridge->Post(Weakly(&MapService::Tick));
    return true;
  }

 private:
  friend class ReplicatedMapBase;
  using Done = std::function<void(Status)>;

  // Returns a function that calls `method`, unless the map has been closed.
  template <typename... Arguments>
  std::function<void(Arguments...)> Weakly(void (MapService::*method)(Arguments...)) {
    return [weak = weak_from_this(), method](Arguments... arguments) {
      if (const auto self = weak.lock()) ((*self).*method)(arguments...);
    };
  }

  Status Write(std::string_view key, std::optional<std::string> value, uint32_t sign = 0);
  void Put(v1::MapEntries entries) const;
  void OnPut(const Message& message) { Merge(message.payload()).IgnoreError(); }
  void OnDigest(const Message& message);
  StatusOr<uint32_t> Merge(const Payload& payload);  // returns the next bucket, or 0
  std::string EncodeWithTime(auto message) const {
    message.set_sender_unix_ns(parts_.bridge->clock().WallNow().time_since_epoch().count());
    return message.SerializeAsString();
  }
  void CompareClocks(WallTime peer) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void AskForTime();
  void NoteChange(const std::string& key) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_);
  void Tick();
  void OnTickDone(Status synced);
  // Pulls from the last of `peers`, and from the one before if that has not opened the map.
  void Pull(std::vector<SharedMember> peers, uint32_t first_bucket, Time deadline, Done done);

  const MapParts parts_;
  const std::string put_type_;
  const std::string sync_type_;
  const Duration interval_;
  bool started_ = false;
  Duration pause_ = kFirstSyncPause;  // executor only; it grows to the interval
  Time next_sweep_{};                 // executor only
  absl::Mutex mutex_;
  Replica replica_ ABSL_GUARDED_BY(mutex_);
  bool asked_for_time_ ABSL_GUARDED_BY(mutex_) = false;  // since the last tick or step
  std::vector<std::weak_ptr<Watcher>> watchers_ ABSL_GUARDED_BY(mutex_);  // and so are their keys
};

Status MapService::Write(std::string_view key, std::optional<std::string> value, uint32_t sign) {
  if (Status stopped = parts_.bridge->stopped(); !stopped.ok()) return stopped;
  StatusOr<v1::MapEntries> written;
  {
    const absl::MutexLock lock(&mutex_);
    const std::string* const old = replica_.Find(key);
    const bool changes =
        old == nullptr ? value.has_value() : *old != value || replica_.SignAt(key) != sign;
    written = replica_.Write(key, std::move(value), sign);
    if (!written.ok()) return written.status();
    if (changes) NoteChange(std::string(key));
    // If the step is a correction, peers refuse this write until one of them has confirmed it.
    if (!replica_.clock().Poll() && !std::exchange(asked_for_time_, true)) {
      parts_.bridge->Post(Weakly(&MapService::AskForTime));
    }
  }
  Put(*std::move(written));
  return absl::OkStatus();
}

void MapService::Put(v1::MapEntries entries) const {
  // If the queue of broadcasts is full, anti-entropy delivers the write.
  parts_.sender->Broadcast(Payload::Raw(put_type_, EncodeWithTime(std::move(entries))))
      .IgnoreError();
}

void MapService::OnDigest(const Message& message) {
  v1::MapDigest digest;
  if (!digest.ParseFromString(message.payload().bytes()) ||
      digest.buckets_size() != Replica::kBuckets) {
    return message.Fail(absl::DataLossError("the digest of a map is malformed")).IgnoreError();
  }
  const absl::MutexLock lock(&mutex_);
  if (digest.sender_unix_ns() != 0) CompareClocks(TimeOf(digest.sender_unix_ns()));
  message.Reply(Payload::Raw({}, EncodeWithTime(replica_.Differences(digest)))).IgnoreError();
}

StatusOr<uint32_t> MapService::Merge(const Payload& payload) {
  v1::MapEntries entries;
  if (!entries.ParseFromString(payload.bytes())) {
    parts_.bridge->Report("malformed_message", "a write is dropped: check its sender's version");
    return absl::DataLossError("the entries of a map are malformed");
  }
  const absl::MutexLock lock(&mutex_);
  if (entries.sender_unix_ns() != 0) CompareClocks(TimeOf(entries.sender_unix_ns()));
  for (const v1::MapEntries::Entry& entry : entries.entries()) {
    const StatusOr<bool> changed = replica_.Merge(entry);
    if (!changed.ok()) {
      parts_.bridge->Report("map_entry_refused",
                            "a peer's write is refused: check the clocks and the size of the map",
                            changed.status().ToString());
    } else if (*changed) {
      NoteChange(entry.key());
    }
  }
  return entries.next_bucket();
}

void MapService::CompareClocks(WallTime peer) {
  if (const std::optional<v1::MapEntries> corrected = replica_.CompareClocks(peer)) {
    asked_for_time_ = false;
    for (const v1::MapEntries::Entry& entry : corrected->entries()) {
      v1::MapEntries put;
      *put.add_entries() = entry;
      Put(std::move(put));
    }
  } else if (!replica_.clock().IsNear(peer)) {
    parts_.bridge->Report("clocks_differ",
                          "this member's clock and a peer's differ by more than an hour, which can "
                          "hold back writes to a map: set the one that is wrong");
  }
}

void MapService::AskForTime() {
  std::vector<SharedMember> peers = parts_.roster->RandomPeers(limits::kMapPeersAskedMax);
  if (peers.empty()) return;
  Pull(std::move(peers), 0, parts_.bridge->DeadlineAfter(kSyncTimeout), [](const Status&) {});
}

void MapService::NoteChange(const std::string& key) {
  for (const auto& weak : watchers_) {
    const std::shared_ptr<Watcher> watcher = weak.lock();
    if (watcher == nullptr) continue;
    watcher->keys.insert(key);
    watcher->trigger();
  }
}

void MapService::Tick() {
  if (!parts_.bridge->stopped().ok()) return;
  if (parts_.bridge->clock().Now() >= next_sweep_) {
    next_sweep_ = parts_.bridge->DeadlineAfter(interval_);
    const absl::MutexLock lock(&mutex_);
    replica_.DropExpiredTombstones();
    asked_for_time_ = false;
  }
  if (parts_.roster->live() <= 1) {
    pause_ = kFirstSyncPause;  // the first peer should be asked soon after it has joined
    return parts_.bridge->PostAfter(pause_, Weakly(&MapService::Tick));
  }
  Pull(parts_.roster->RandomPeers(limits::kMapPeersAskedMax), 0,
       parts_.bridge->DeadlineAfter(kSyncTimeout), Weakly(&MapService::OnTickDone));
}

void MapService::OnTickDone(Status synced) {
  pause_ = synced.ok() ? interval_ : support::Backoff(pause_, interval_).At(1);
  parts_.bridge->PostAfter(pause_, Weakly(&MapService::Tick));
}

void MapService::Pull(std::vector<SharedMember> peers, uint32_t first_bucket, Time deadline,
                      Done done) {
  Payload digest;
  {
    const absl::MutexLock lock(&mutex_);
    digest = Payload::Raw(sync_type_, EncodeWithTime(replica_.Digest(first_bucket)));
  }
  const OnAnswer next = [weak = weak_from_this(), peers, first_bucket, deadline,
                         done = std::move(done)](StatusOr<Payload> reply) mutable {
    const auto self = weak.lock();
    if (self == nullptr) return;
    if (absl::IsNotFound(reply.status()) && peers.size() > 1) {
      peers.pop_back();
      return self->Pull(std::move(peers), 0, deadline, done);
    }
    const StatusOr<uint32_t> bucket = reply.ok() ? self->Merge(*reply) : reply.status();
    if (!bucket.ok() || *bucket <= first_bucket) return done(bucket.status());
    self->Pull(std::move(peers), *bucket, deadline, done);
  };
  const Status queued = parts_.sender->StartRequest(peers.back()->id, digest, deadline, next);
  if (!queued.ok()) next(queued);
}

StatusOr<ReplicatedMapBase> StartMap(MapParts parts, std::string_view name,
                                     const MapOptions& options) {
  if (name.empty() || name.size() > limits::kMapNameBytesMax) {
    return absl::InvalidArgumentError("the name of a map needs 1 to 128 bytes");
  }
  if (options.sync_interval <= Duration::zero() ||
      options.tombstone_retention <= options.sync_interval) {
    return absl::InvalidArgumentError(
        "MapOptions::sync_interval must be positive, and tombstone_retention longer than that");
  }
  if (Status stopped = parts.bridge->stopped(); !stopped.ok()) return stopped;
  auto service = std::make_shared<MapService>(std::move(parts), name, options);
  if (service->Start()) return ReplicatedMapBase(std::move(service));
  return absl::AlreadyExistsError("the map " + std::string(name) + " is open; copy its handle");
}

Status ReplicatedMapBase::Write(std::string_view key, const Payload& value) {
  if (!value.valid())
    return absl::InvalidArgumentError(
        "the value is nested too deeply, or has an enum that needs kEnumeratorsOf or "
        "kIsPlainNumber");
  return service_->Write(key, value.bytes(), value.sign().value_or(0));
}

Status ReplicatedMapBase::Erase(std::string_view key) { return service_->Write(key, std::nullopt); }

StatusOr<Payload> ReplicatedMapBase::Read(std::string_view key) const {
  const absl::MutexLock lock(&service_->mutex_);
  if (const std::string* value = service_->replica_.Find(key))
    return Payload::Raw({}, *value,
                        ::quern::internal::SignWithNumber(service_->replica_.SignAt(key)));
  return absl::NotFoundError("the map has no key " + std::string(key));
}

std::vector<std::string> ReplicatedMapBase::Keys() const {
  const absl::MutexLock lock(&service_->mutex_);
  return service_->replica_.Keys();
}

size_t ReplicatedMapBase::size() const {
  const absl::MutexLock lock(&service_->mutex_);
  return service_->replica_.size();
}

Status ReplicatedMapBase::Sync(Duration timeout) {
  const MapParts& parts = service_->parts_;
  std::vector<SharedMember> peers = parts.roster->RandomPeers(limits::kMapPeersAskedMax);
  if (peers.empty()) return parts.bridge->stopped();
  const Time deadline = parts.bridge->DeadlineAfter(timeout);
  return parts.bridge->Call<Status>(Bridge::WaitKind::kLong,
                                    [service = service_, peers, deadline](MapService::Done done) {
                                      service->Pull(peers, 0, deadline, std::move(done));
                                    });
}

Registration ReplicatedMapBase::Watch(
    std::function<void(const std::string&, StatusOr<Payload>)> callback) const {
  const auto watcher = std::make_shared<Watcher>();
  const auto step = [weak = std::weak_ptr(service_), watcher, callback = std::move(callback),
                     last = std::string()]() mutable {
    const std::shared_ptr<MapService> service = weak.lock();
    if (service == nullptr) return false;
    {
      // Keys take turns, so one that changes all the time does not hide the others.
      const absl::MutexLock lock(&service->mutex_);
      if (watcher->keys.empty()) return false;
      const auto next = watcher->keys.upper_bound(last);
      last =
          watcher->keys.extract(next != watcher->keys.end() ? next : watcher->keys.begin()).value();
    }
    callback(last, ReplicatedMapBase(service).Read(last));
    return true;
  };
  const auto gate = std::make_shared<CallbackGate>(service_->parts_.bridge, step);
  watcher->trigger = gate->Trigger();

  const absl::MutexLock lock(&service_->mutex_);
  for (std::string& key : service_->replica_.Keys()) watcher->keys.insert(std::move(key));
  std::erase_if(service_->watchers_, [](const auto& weak) { return weak.expired(); });
  service_->watchers_.push_back(watcher);
  watcher->trigger();
  return Registration(gate);
}

}  // namespace quern::gossip
