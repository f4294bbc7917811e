// The stored form of a subscription that a grain has made for itself, and the messages that change it.
// The fields are numbered by their order, so new ones go to the end.

#ifndef QUERN_CHANNEL_SRC_TOPIC_STORED_SUBSCRIPTION_H_
#define QUERN_CHANNEL_SRC_TOPIC_STORED_SUBSCRIPTION_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "quern/channel/topic_options.h"
#include "quern/runtime/protocol.h"
#include "topic/remainder.h"

namespace quern::topic {

// SubscriptionOptions, with times in nanoseconds.
struct StoredOptions {
  static StoredOptions Of(const SubscriptionOptions& options);
  SubscriptionOptions Unpack() const;

  // Returns true for a durable subscription whose position the durable store does not keep.
  bool IsUnnamedReplay() const { return replays && name.empty(); }
  bool BeginsNow() const { return replay_time == WallTime::max().time_since_epoch().count(); }
  bool operator==(const StoredOptions&) const = default;

  uint64_t buffer = 0;
  uint64_t buffer_bytes = 0;
  SlowSubscriber when_full = SlowSubscriber::kDropOldest;
  bool replays = false;
  uint64_t replay_sequence = 0;
  std::optional<int64_t> replay_time{};
  std::string name{};
  int tries = 0;
  int64_t park_after = 0;
  std::optional<std::string> widened_from{};
};

inline StoredOptions StoredOptions::Of(const SubscriptionOptions& options) {
  const Replay replay = options.replay.value_or(Replay());
  StoredOptions stored{.buffer = options.buffer,
                       .buffer_bytes = options.buffer_bytes,
                       .when_full = options.when_full,
                       .replays = options.replay.has_value(),
                       .replay_sequence = replay.sequence,
                       .name = options.name,
                       .tries = options.tries,
                       .park_after = options.park_after.count()};
  if (!options.widened_from.empty()) stored.widened_from = options.widened_from;
  if (replay.time.has_value()) stored.replay_time = replay.time->time_since_epoch().count();
  return stored;
}

inline SubscriptionOptions StoredOptions::Unpack() const {
  SubscriptionOptions options{.buffer = buffer,
                              .buffer_bytes = buffer_bytes,
                              .when_full = when_full,
                              .name = name,
                              .tries = tries,
                              .park_after = Duration(park_after),
                              .local = true};  // Subscribe() has checked that before it was stored
  options.widened_from = widened_from.value_or("");
  if (!replays) return options;
  options.replay = Replay::FromSequence(replay_sequence);
  if (replay_time.has_value()) options.replay->time = WallTime(Duration(*replay_time));
  return options;
}

struct StoredSubscription {
  std::string pattern;
  std::string type;
  StoredOptions options;
  uint64_t run = 0;  // a random number of the System in which the grain has subscribed
  WallTime since{};
  uint64_t handled = 0;        // the last sequence of an unnamed replay
  uint64_t interruptions = 0;  // that the former feeds of a plain one have counted

  bool operator==(const StoredSubscription&) const = default;
};

struct AddSubscription {
  static constexpr std::string_view kQuernName = "quern.topics.Add";
  StoredSubscription subscription;
};
// The reply is false if there was none.
struct RemoveSubscription {
  static constexpr std::string_view kQuernName = "quern.topics.Remove";
  std::string pattern;
  std::string type;
};
struct CheckFeeds {
  static constexpr std::string_view kQuernName = "quern.topics.Check";
};

// A part of a Remainder. It may be repeated, and one without messages only asks for the receipt.
struct RemainderPage {
  static constexpr std::string_view kQuernName = "quern.topics.Remainder";
  std::string pattern;
  std::string type;
  uint64_t first = 0;  // the index of its first message
  Remainder part;
};
struct RemainderReceipt {
  bool is_awaited = false;
  uint64_t received = 0;  // messages
  bool is_complete = false;
  uint64_t home_term = 0;        // of the activation
  bool is_unsubscribed = false;  // so a Remainder that is not awaited is no loss
};

struct SubscriptionsApi : Protocol<void(AddSubscription), bool(RemoveSubscription),
                                   void(CheckFeeds), RemainderReceipt(RemainderPage)> {
  static constexpr std::string_view kKind = "quern.topics";  // never used: each kind has its own
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_STORED_SUBSCRIPTION_H_
