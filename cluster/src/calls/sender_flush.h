// A SenderFlush counts the receivers that still lack the tells of an activation that has ended. The next
// activation of the sender begins when it is done.
//
// The activation of a receiver may be slow, or itself wait for the sender. So once two probes in a row find a
// receiver unchanged, its line is sent to the activation that starts, whose mailbox keeps the order. A slow node
// or network delays the probes, too, and is awaited.
//
// A receiver that has no activation, or does not take the line, is stuck: its tells wait on this node until they
// run out of time. Only a next activation on this node can begin meanwhile, because its messages would wait behind
// them. Executor only.
//
// Two grains that tell each other may end together. A flush therefore ends at a host that has not
// yet reported the receiver's end; otherwise each report would wait for the other.

#ifndef QUERN_CLUSTER_SRC_NODE_SENDER_FLUSH_H_
#define QUERN_CLUSTER_SRC_NODE_SENDER_FLUSH_H_

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "calls/caller_shards.h"
#include "calls/route_flush.h"

namespace quern::cluster {

class SenderFlush : public std::enable_shared_from_this<SenderFlush> {
 public:
  struct Parts {
    Executor& executor;
    Clock& clock;
    RouteFlusher& flusher;
    const GrainCaller::Options& options;
    std::weak_ptr<CallerShards> shards;  // the other parts are valid while it lives
    std::function<void(const GrainId&, const Location&)> send_line;
  };

  using OnStuck = std::function<void(const std::set<GrainId>& receivers)>;

  // `on_stuck` is called at most once, when all receivers that are left are stuck.
  SenderFlush(Parts parts, const std::vector<GrainId>& receivers, std::function<void()> done,
              OnStuck on_stuck)
      : parts_(std::move(parts)),
        open_(receivers.begin(), receivers.end()),
        done_(std::move(done)),
        on_stuck_(std::move(on_stuck)) {}

  // Begins the probes. After about Options::sender_flush it gives up the tells that have left this node.
  void Limit() {
    timer_ = After(kProbePause, [this] {
      timer_ = After(deadline_ - parts_.clock.Now(), [this] { OnLate(); });
      if (parts_.options.inspect == nullptr) return;
      for (const GrainId& receiver : open_) Probe(receiver, std::nullopt);
    });
  }

  bool Awaits(const GrainId& receiver) const { return open_.contains(receiver); }

  void OnFlushed(const GrainId& receiver) {
    if (open_.erase(receiver) != 0) Conclude();
  }

 private:
  static constexpr Duration kProbePause = kSenderFlushTimeout / 2;

  void Conclude() {
    if (open_.empty()) {
      parts_.executor.Cancel(timer_);
      done_();
    } else if (on_stuck_ && std::ranges::includes(stuck_, open_)) {
      std::exchange(on_stuck_, nullptr)(open_);
    }
  }

  // Other senders may keep a line from becoming empty, so only a busy store lets it wait for longer than a tell.
  void OnLate() {
    const auto shards = parts_.shards.lock();
    const bool have_expired = parts_.clock.Now() - began_ >= parts_.options.tell_patience;
    std::erase_if(open_, [&](const GrainId& id) {
      return !shards->HasWaitingTells(id) || (have_expired && !shards->IsParked(id));
    });
    stuck_ = open_;
    if (!open_.empty()) timer_ = After(kProbePause, [this] { OnLate(); });
    Conclude();
  }

  // Runs `work` later, unless the flush is done or its owner is gone.
  Executor::TimerId After(Duration pause, std::function<void()> work) {
    return parts_.executor.PostAfter(std::max(pause, Duration::zero()),
                                     [self = shared_from_this(), work = std::move(work)] {
                                       const auto owner = self->parts_.shards.lock();
                                       if (owner != nullptr && !self->open_.empty()) work();
                                     });
  }

  bool IsLocating(const GrainId& id) const { return parts_.shards.lock()->IsLocating(id); }

  // Asks the directory, and then the host that it names. `before` is the epoch that the last probe found.
  void Probe(const GrainId& id, const std::optional<Epoch>& before) {
    if (!open_.contains(id) || parts_.clock.Now() >= deadline_) return;
    if (!IsLocating(id)) return (void)After(kProbePause, [this, id] { Probe(id, std::nullopt); });
    (*parts_.options.inspect)(
        id, deadline_, [self = shared_from_this(), id, before](const StatusOr<Location>& found) {
          if (self->parts_.shards.expired()) return;
          const Location where = found.value_or(Location());
          const auto probed = [=](const Location&) { self->OnProbed(id, where, before); };
          if (!found.ok() || where.is_local) return probed({});
          self->parts_.flusher.FlushGrain(id, where, probed);
        });
  }

  void OnProbed(const GrainId& id, const Location& where, const std::optional<Epoch>& before) {
    const bool is_unchanged = before == where.epoch;
    After(is_unchanged ? Duration::zero() : kProbePause, [=, this] {
      if (!Awaits(id) || !is_unchanged || !IsLocating(id)) return Probe(id, where.epoch);
      if (!where.epoch.IsZero() && sent_.emplace(id, where.epoch).second) {
        parts_.send_line(id, where);
      } else {
        stuck_.insert(id);
        Conclude();
      }
      After(kProbePause, [this, id] { Probe(id, std::nullopt); });
    });
  }

  const Parts parts_;
  const Time began_ = parts_.clock.Now();
  const Time deadline_ = TimeAfter(began_, parts_.options.sender_flush);
  std::set<GrainId> open_;
  std::set<GrainId> stuck_;
  std::set<std::pair<GrainId, Epoch>> sent_;  // the activations to which a line was sent
  const std::function<void()> done_;
  OnStuck on_stuck_;
  Executor::TimerId timer_ = 0;
};

}  // namespace quern::cluster

#endif  // QUERN_CLUSTER_SRC_NODE_SENDER_FLUSH_H_
