#include "nats_watch.h"

#include <algorithm>
#include <charconv>
#include <string_view>
#include <unordered_set>
#include <utility>

#include "quern/runtime/random.h"

namespace quern::cluster {
namespace {

std::string_view HeaderOf(natsMsg* message, const char* name) {
  const char* value = nullptr;
  if (natsMsgHeader_Get(message, name, &value) != NATS_OK || value == nullptr) return {};
  return value;
}

}  // namespace

NatsWatch::NatsWatch(uint64_t id, NatsLoop& loop, NatsConnection& connection,
                     NatsRequests& requests, const NatsBucket& bucket, std::string prefix,
                     Duration audit, ControlPlane::WatchCallback on_event)
    : id_(id),
      loop_(loop),
      connection_(connection),
      requests_(requests),
      bucket_(bucket),
      prefix_(prefix.ends_with('.') ? prefix.substr(0, prefix.size() - 1) : prefix),
      audit_(audit),
      on_event_(std::move(on_event)) {
  if (prefix_.empty()) {
    filters_.push_back({">"});
  } else {
    filters_.push_back({prefix_});
    filters_.push_back({prefix_ + ".>"});
  }
}

void NatsWatch::Start() {
  // Subscribe before reading: the server handles the subscription before the first request, so no
  // change can fall between the two.
  for (const Filter& filter : filters_) {
    subscriptions_.push_back(
        connection_.Subscribe(bucket_.EventSubject(filter.keys), id_, /*bounded=*/true));
  }
  Look();
}

void NatsWatch::Took(natsMsg* message) {
  if (stopped_) return;
  const std::string_view key = bucket_.KeyOf(natsMsg_GetSubject(message));
  const std::string_view digits = HeaderOf(message, JSSequence);
  uint64_t revision = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), revision);
  if (key.empty() || revision == 0) return;
  bucket_.Saw(revision);
  const std::string_view operation = HeaderOf(message, "KV-Operation");
  Known now{revision, operation == "DEL" || operation == "PURGE", true};
  if (!now.deleted) {
    now.value.assign(natsMsg_GetData(message), static_cast<size_t>(natsMsg_GetDataLength(message)));
  }
  Learn(std::string(key), std::move(now), true);
}

void NatsWatch::Learn(const std::string& key, Known now, bool tell) {
  Known& known = known_[key];
  if (now.revision <= known.revision) return;
  const bool was_there = known.revision != 0 && !known.deleted;
  known = std::move(now);
  highest_ = std::max(highest_, known.revision);
  if (!tell) return;
  if (!known.deleted) {
    Emit(WatchEvent::Kind::kPut, key, known);
  } else if (was_there || known.heard) {
    Emit(WatchEvent::Kind::kDeleted, key, known);
  }
}

void NatsWatch::Emit(WatchEvent::Kind kind, const std::string& key, const Known& known) {
  const WatchEvent event{kind, {key, known.value, known.revision}};
  gate_.Run([&] { on_event_(event); });
}

void NatsWatch::OnGap() {
  if (stopped_) return;
  if (std::exchange(initial_done_, false)) Emit(WatchEvent::Kind::kGap);
  Look();
}

void NatsWatch::Look() {
  loop_.Cancel(std::exchange(timer_, 0));
  ++round_;
  const bool forgets = bucket_.max_age > Duration::zero();
  if (complete_ && !forgets) return ReadChanges();
  ReadAll();
}

void NatsWatch::LookLater(Duration pause) {
  loop_.Cancel(timer_);
  timer_ = loop_.After(pause, [weak = weak_from_this()] {
    const auto self = weak.lock();
    if (self && !self->stopped_) self->Look();
  });
}

void NatsWatch::LookAgain() { LookLater(support::Jittered(backoff_.Next(), SystemRandom())); }

void NatsWatch::ReadAll() {
  const auto wanted = [weak = weak_from_this(), round = round_] {
    const auto self = weak.lock();
    return self && !self->stopped_ && round == self->round_;
  };
  // Only called while the listing is wanted. After a gap, no record counts as up to date.
  const auto heard_of = [this](const std::string& key) {
    const auto known = known_.find(key);
    return initial_done_ && known != known_.end() && known->second.heard;
  };
  ListBucket(loop_, requests_, bucket_, {.prefix = prefix_, .wanted = wanted, .skip = heard_of},
             [weak = weak_from_this(), wanted, heard = highest_](StatusOr<NatsListing> listing) {
               const auto self = weak.lock();
               if (wanted()) self->TookListing(heard, std::move(listing));
             });
}

void NatsWatch::TookListing(uint64_t heard, StatusOr<NatsListing> listing) {
  if (absl::IsCancelled(listing.status())) return;
  if (!listing.ok()) return LookAgain();
  if (!IsCurrent(listing->created, listing->last_sequence, heard)) return;
  std::unordered_set<std::string> there(listing->skipped.begin(), listing->skipped.end());
  for (StoredMessage& message : listing->messages) {
    there.insert(message.subject);
    Learn(message.subject, {message.sequence, message.deleted, false, std::move(message.value)},
          initial_done_);
  }
  // Records that the bucket has expired disappear without an event.
  for (auto known = known_.begin(); known != known_.end();) {
    if (there.contains(known->first) || known->second.revision > listing->last_sequence) {
      ++known;
      continue;
    }
    const auto gone = known_.extract(known++);
    if (!gone.mapped().deleted && initial_done_) {
      Emit(WatchEvent::Kind::kDeleted, gone.key(), {gone.mapped().revision, true});
    }
  }
  complete_ = true;
  Looked(listing->last_sequence);
}

void NatsWatch::ReadChanges() {
  ReadSummary(requests_, bucket_,
              [weak = weak_from_this(), round = round_,
               heard = highest_](const StatusOr<StreamSummary>& summary) {
                const auto self = weak.lock();
                if (!self || self->stopped_ || round != self->round_) return;
                if (absl::IsCancelled(summary.status())) return;
                if (!summary.ok()) return self->LookAgain();
                if (!self->IsCurrent(summary->created, summary->last_sequence, heard)) return;
                self->NoteKnownRevisions();
                self->ReadNextChange(0, summary->last_sequence);
              });
}

void NatsWatch::NoteKnownRevisions() {
  const uint64_t read_to = std::ranges::min_element(filters_, {}, &Filter::read_to)->read_to;
  known_revisions_.clear();
  for (const auto& [key, known] : known_) {
    if (known.revision > read_to) known_revisions_.push_back(known.revision);
  }
  std::ranges::sort(known_revisions_);
}

// Each read is a round trip, so the changes that have arrived as events are skipped.
void NatsWatch::ReadNextChange(size_t filter, uint64_t last_sequence) {
  for (; filter < filters_.size(); ++filter) {
    uint64_t& read_to = filters_[filter].read_to;
    while (std::ranges::binary_search(known_revisions_, read_to + 1)) ++read_to;
    if (read_to < last_sequence) break;
  }
  if (filter == filters_.size()) return Looked(last_sequence);
  ReadNextMessage(requests_, bucket_, filters_[filter].keys, filters_[filter].read_to + 1,
                  [weak = weak_from_this(), round = round_, filter,
                   last_sequence](StatusOr<StoredMessage> message) {
                    const auto self = weak.lock();
                    if (!self || self->stopped_ || round != self->round_) return;
                    if (absl::IsCancelled(message.status())) return;
                    uint64_t& read_to = self->filters_[filter].read_to;
                    if (message.ok()) {
                      read_to = message->sequence;
                      self->Learn(
                          std::string(self->bucket_.KeyOf(message->subject)),
                          {message->sequence, message->deleted, false, std::move(message->value)},
                          self->initial_done_);
                    } else if (absl::IsNotFound(message.status())) {
                      read_to = std::max(read_to, last_sequence);
                    } else {
                      return self->LookAgain();
                    }
                    self->ReadNextChange(filter, last_sequence);
                  });
}

bool NatsWatch::IsCurrent(const std::string& created, uint64_t last_sequence, uint64_t heard) {
  const bool another_stream = !created_.empty() && created != created_;
  const bool went_back = losses_ != bucket_.losses;
  created_ = created;
  losses_ = bucket_.losses;
  if (another_stream || went_back) {  // revisions start again from a lower one
    Forget();
    LookLater(Duration::zero());
    return false;
  }
  if (last_sequence >= heard) return true;
  LookAgain();  // a former leader answered
  return false;
}

void NatsWatch::Forget() {
  known_.clear();
  highest_ = 0;
  complete_ = false;
  for (Filter& filter : filters_) filter.read_to = 0;
  if (std::exchange(initial_done_, false)) Emit(WatchEvent::Kind::kGap);
}

void NatsWatch::Looked(uint64_t last_sequence) {
  backoff_.Reset();
  for (Filter& filter : filters_) filter.read_to = std::max(filter.read_to, last_sequence);
  for (auto& [key, known] : known_) known.heard = false;
  if (!initial_done_) {
    for (const auto& [key, known] : known_) {
      if (!known.deleted) Emit(WatchEvent::Kind::kPut, key, known);
    }
    initial_done_ = true;
    Emit(WatchEvent::Kind::kInitialDone);
  }
  // The callbacks may have ended the watch.
  if (!stopped_ && !gate_.closed()) LookLater(audit_);
}

void NatsWatch::Stop() {
  stopped_ = true;
  loop_.Cancel(std::exchange(timer_, 0));
  subscriptions_.clear();
}

}  // namespace quern::cluster
