#include "nats_reader.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "kept_message.h"
#include "nats_listing.h"

namespace quern::cluster {
namespace {

// The next state is expected to be missing from half of this on.
constexpr int kNatsMissesMax = 4;

}  // namespace

template <typename T, typename Read>
void NatsReader::Answer(BatchJournal::Reading reading, T found, Time deadline,
                        std::function<void(StatusOr<T>)> done, Read read_again) {
  journal_.Confirm(std::move(reading), deadline,
                   [this, found = std::move(found), deadline, done = std::move(done),
                    read_again = std::move(read_again)](const StatusOr<bool>& stands) mutable {
                     if (!stands.ok()) return done(stands.status());
                     if (*stands) return done(std::move(found));
                     const Duration left = deadline - loop_.clock().Now();
                     if (left > Duration::zero()) return read_again(left, std::move(done));
                     done(absl::DeadlineExceededError("no time is left after a rollback"));
                   });
}

// The list of subjects alone shows that a record is missing, and a read alone that it exists. So the more likely
// request goes first.
void NatsReader::Get(const NatsBucket& bucket, const std::string& key, Duration timeout,
                     ControlPlane::GetCallback done) {
  if (&bucket != &states_ || 2 * misses_ < kNatsMissesMax)
    return ReadRecord(bucket, key, timeout, std::move(done));
  auto took = [this, &bucket, key, deadline = TimeAfter(loop_.clock().Now(), timeout),
               done = std::move(done)](const StatusOr<bool>& is_listed) {
    if (is_listed.ok() && !*is_listed) {
      NoteRead(bucket, /*is_missing=*/true);
      return done(absl::NotFoundError("no message found"));
    }
    const Duration left = deadline - loop_.clock().Now();
    if (left > Duration::zero()) return ReadRecord(bucket, key, left, done);
    done(is_listed.ok() ? absl::DeadlineExceededError("no time is left") : is_listed.status());
  };
  AskIfListed(requests_, bucket, key, timeout, std::move(took));
}

void NatsReader::NoteRead(const NatsBucket& bucket, bool is_missing) {
  if (&bucket == &states_) misses_ = std::clamp(misses_ + (is_missing ? 1 : -1), 0, kNatsMissesMax);
}

void NatsReader::ReadRecord(const NatsBucket& bucket, const std::string& key, Duration timeout,
                            ControlPlane::GetCallback done) {
  ReadKeptMessage(loop_, requests_, bucket, key, timeout,
                  [this, &bucket, key, reading = journal_.BeginReading(),
                   deadline = TimeAfter(loop_.clock().Now(), timeout),
                   done = std::move(done)](StatusOr<StoredMessage> last) mutable {
                    NoteRead(bucket, absl::IsNotFound(last.status()));
                    if (last.ok() && last->deleted) last = absl::NotFoundError("deleted");
                    if (!last.ok()) return done(last.status());
                    reading.Add(*last);
                    Record record{key, std::move(last->value), last->sequence};
                    if (reading.slots.empty()) return done(std::move(record));
                    Answer(std::move(reading), std::move(record), deadline, std::move(done),
                           std::bind_front(&NatsReader::Get, this, std::cref(bucket), key));
                  });
}

void NatsReader::List(const NatsBucket& bucket, const std::string& prefix, Duration timeout,
                      ControlPlane::ListCallback done) {
  ListBucket(loop_, requests_, bucket, {.prefix = prefix, .timeout = timeout},
             [this, &bucket, prefix, reading = journal_.BeginReading(),
              deadline = TimeAfter(loop_.clock().Now(), timeout),
              done = std::move(done)](StatusOr<NatsListing> listing) mutable {
               if (!listing.ok()) return done(listing.status());
               std::vector<Record> records;
               for (StoredMessage& message : listing->messages) {
                 if (message.deleted) continue;
                 reading.Add(message);
                 records.push_back(
                     {std::move(message.subject), std::move(message.value), message.sequence});
               }
               Answer(std::move(reading), std::move(records), deadline, std::move(done),
                      std::bind_front(&NatsReader::List, this, std::cref(bucket), prefix));
             });
}

}  // namespace quern::cluster
