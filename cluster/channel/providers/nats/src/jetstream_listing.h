// DurableStore::List() on JetStream.
//
// For the client's loop.

#ifndef QUERN_CHANNEL_SRC_JETSTREAM_LISTING_H_
#define QUERN_CHANNEL_SRC_JETSTREAM_LISTING_H_

#include "jetstream_calls.h"

namespace quern::jetstream {

// Makes one attempt of a call that needs the stream of a log. It does not create `positions`.
void AttemptListing(Calls& calls, const CallPtr& call, const Resource& positions,
                    const ListQuery& query, const DurableStore::Done<StoreListing>& done);

// Makes one attempt of a call with ListQuery::queues. `layout` must outlive the call.
void AttemptQueueListing(Calls& calls, const CallPtr& call, const Layout& layout,
                         const ListQuery& query, const DurableStore::Done<StoreListing>& done);

// Makes one attempt to read jobs, dead letters or records of a log from `stream`, without a consumer.
void AttemptRecordListing(Calls& calls, const CallPtr& call, const Resource& stream,
                          const PeekQuery& query,
                          const DurableStore::Done<std::vector<StoredRecord>>& done);

}  // namespace quern::jetstream

#endif  // QUERN_CHANNEL_SRC_JETSTREAM_LISTING_H_
