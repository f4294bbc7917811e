// The courier of a GrainFeed. It notes the last handled sequence, refills the buffer from the Spool, and
// can be halted between two deliveries.

#ifndef QUERN_CHANNEL_SRC_TOPIC_GRAIN_COURIER_H_
#define QUERN_CHANNEL_SRC_TOPIC_GRAIN_COURIER_H_

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "quern/channel/feed.h"
#include "topic/spool.h"
#include "wait/event_count.h"

namespace quern::topic {

// The state that one run of a plain subscription shares with its courier. Thread-safe.
struct PlainRun {
  std::shared_ptr<Spool> spool;
  std::string target;  // its path
  // It keeps the subscription open. Only the feed may use it until `has_ended`.
  std::shared_ptr<channel::Courier> reader{};
  // The courier sets `delivers` and then loads `halts`, and the owner does the reverse. Both use seq_cst,
  // so either the delivery does not begin, or the owner sees it.
  std::atomic<bool> halts{false};
  std::atomic<bool> delivers{false};
  std::atomic<bool> was_cancelled{false};  // a delivery, whose outcome is unknown
  std::atomic<bool> has_ended{false};
  channel::EventCount changes{};  // of `delivers` and `has_ended`, once it halts
};

// Owner only.
class GrainCourier final : public channel::Courier {
 public:
  // `run` is null for a durable subscription.
  GrainCourier(std::unique_ptr<Courier> inner, std::shared_ptr<std::atomic<uint64_t>> handled,
               std::shared_ptr<PlainRun> run);
  ~GrainCourier() override;
  GrainCourier(const GrainCourier&) = delete;
  GrainCourier& operator=(const GrainCourier&) = delete;

  Status Take() override;
  Status Deliver(const AskOptions& options) override;

  const channel::ReceiveHandle& handle() const override { return inner_->handle(); }
  bool CanRepeat() const override { return inner_->CanRepeat(); }
  void* value() override { return inner_->value(); }
  const Origin& origin() const override { return inner_->origin(); }
  void Announce(ChannelClosed closed) override { inner_->Announce(std::move(closed)); }
  bool Encode(std::string* bytes) const override { return inner_->Encode(bytes); }
  Status Decode(std::string_view bytes) override { return inner_->Decode(bytes); }

 private:
  Status DeliverUnlessHalted(const AskOptions& options);

  const std::shared_ptr<Courier> inner_;
  const std::shared_ptr<std::atomic<uint64_t>> handled_;
  const std::shared_ptr<PlainRun> run_;
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_GRAIN_COURIER_H_
