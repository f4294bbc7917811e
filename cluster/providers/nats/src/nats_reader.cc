#include "nats_reader.h"

#include <utility>
#include <vector>

#include "kept_message.h"
#include "nats_listing.h"

namespace quern::cluster {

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

void NatsReader::Get(const NatsBucket& bucket, const std::string& key, Duration timeout,
                     ControlPlane::GetCallback done) {
  ReadKeptMessage(loop_, requests_, bucket, key, timeout,
                  [this, &bucket, key, reading = journal_.BeginReading(),
                   deadline = TimeAfter(loop_.clock().Now(), timeout),
                   done = std::move(done)](StatusOr<StoredMessage> last) mutable {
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
