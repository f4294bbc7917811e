// The Roster lists the ends of one channel in this process. It chooses the receiver of a value, and
// knows for each end whether the channel is closed, and why. The lock of the channel guards it.

#ifndef QUERN_CHANNEL_SRC_LOCAL_ROSTER_H_
#define QUERN_CHANNEL_SRC_LOCAL_ROSTER_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "local/ends.h"

namespace quern::channel {

class Roster {
 public:
  static constexpr size_t kNone = SIZE_MAX;

  // A sender stays until it has finished, and a receiver until its last handle is closed.
  const std::vector<std::shared_ptr<SendEnd>>& senders() const { return senders_; }
  const std::vector<std::shared_ptr<ReceiveEnd>>& receivers() const { return receivers_; }
  uint64_t received() const;

  void Add(std::shared_ptr<SendEnd> end);
  void Add(std::shared_ptr<ReceiveEnd> end);
  void Remove(SendEnd& end, Aftermath& after);
  void Remove(ReceiveEnd& end, Aftermath& after);

  // Closes the channel for all ends and for good.
  void Shut(const CloseReason& reason, Aftermath& after);
  bool shut() const { return shut_.has_value(); }

  // Returns why the values of this end are rejected, or null.
  const CloseReason* Refusal(const SendEnd& end) const {
    if (shut_.has_value()) return &*shut_;
    if (!receivers_.empty() || end.remote() || !end.receivers_reason.has_value()) return nullptr;
    const bool waits =
        end.options.stay_open && end.receivers_reason->cause == CloseCause::kReceivers;
    return waits ? nullptr : &*end.receivers_reason;
  }

  // Returns why no more values will come to this end, or null.
  const CloseReason* Ending(const ReceiveEnd& end) const;

  // Returns the index of the receiver that takes a value now, or kNone. Not for broadcasts.
  [[gnu::always_inline]] size_t Choose(const SendEnd& end, uint64_t key_hash) const {
    if (receivers_.size() != 1) return ChooseAmongMany(end, key_hash);
    return receivers_.front()->inbox.room() > 0 ? 0 : kNone;
  }
  bool AnyHasRoom() const;
  bool AllHaveRoom() const;

 private:
  size_t ChooseAmongMany(const SendEnd& end, uint64_t key_hash) const;

  std::vector<std::shared_ptr<ReceiveEnd>> receivers_;
  std::vector<std::shared_ptr<SendEnd>> senders_;
  std::optional<CloseReason> shut_;
  uint64_t received_by_removed_ = 0;
};

// Keeps `reason` in `kept`, unless that has an error already: the first error is the one to report.
void KeepReason(std::optional<CloseReason>& kept, const CloseReason& reason);

}  // namespace quern::channel

#endif  // QUERN_CHANNEL_SRC_LOCAL_ROSTER_H_
