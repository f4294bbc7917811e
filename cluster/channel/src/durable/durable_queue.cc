#include "quern/channel/durable_queue.h"

#include "durable/store_link.h"
#include "wait/parker.h"

namespace quern::durable {
namespace {

Status NoStore(const QueueSpec& queue) {
  return absl::FailedPreconditionError(
      "queue " + queue.name +
      ": there is no durable store: run the node with a NATS control plane");
}

}  // namespace

StatusOr<DurableWrite> QueueView::Add(DurableRecord record) const {
  if (store == nullptr) return NoStore(queue);
  if (Status saved = channel::BeginSend(); !saved.ok()) return saved;
  return AwaitStore<StatusOr<DurableWrite>>(
      {}, [&](auto done) { store->Enqueue(queue, std::move(record), timeout, done); });
}

StatusOr<QueueDepth> QueueView::Depth() const {
  if (store == nullptr) return NoStore(queue);
  return AwaitStore<StatusOr<QueueDepth>>({},
                                          [&](auto done) { store->Depth(queue, timeout, done); });
}

StatusOr<std::vector<StoredRecord>> QueueView::DeadLetters(uint64_t from, size_t count) const {
  if (store == nullptr) return NoStore(queue);
  return AwaitStore<StatusOr<std::vector<StoredRecord>>>(
      {}, [&](auto done) { store->ReadDeadLetters(queue, from, count, timeout, done); });
}

Status QueueView::Remove(uint64_t sequence) const {
  if (store == nullptr) return NoStore(queue);
  return AwaitStore<Status>(
      {}, [&](auto done) { store->RemoveDeadLetter(queue, sequence, timeout, done); });
}

}  // namespace quern::durable
