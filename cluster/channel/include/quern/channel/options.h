// The options of the two ends of a named channel (docs/use/channels/README.md).
//
// Plain values.

#ifndef QUERN_CHANNEL_OPTIONS_H_
#define QUERN_CHANNEL_OPTIONS_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "quern/channel/limits.h"
#include "quern/runtime/clock.h"

namespace quern {

// Says what a sender does with a value that has left the process and was not confirmed. Within one
// process a value is accepted once it is in a buffer, and in the second and third mode a Feed
// repeats it if its handler fails.
enum class DeliveryMode : uint8_t {
  kAtMostOnce,       // nothing: the outcome is unknown, and one receiver has the value, or none
  kAtLeastOnce,      // sends it again until its deadline; receivers may get it twice
  kEffectivelyOnce,  // the same, and a receiver drops the duplicates
  kDurable,          // values pass through a DurableStore, where they outlive every process
};

// Says which receiver gets a value. Receivers in this process and in others count alike.
enum class ReceiverChoice : uint8_t {
  kRoundRobin,   // the next one that has room, from a random start
  kLeastLoaded,  // the one with the most room
  kByKey,        // always the same one for a SendCall::key, while the receivers stay the same
  kBroadcast,    // each receiver gets a copy
};

struct SendOptions {
  // Values that wait in this handle while the receivers are full. With 0, Send() itself waits.
  size_t buffer = 0;
  // The time that a value has to reach a receiver, unless the call gives its own.
  Duration timeout = kChannelSendTimeoutDefault;
  DeliveryMode delivery = DeliveryMode::kAtMostOnce;
  ReceiverChoice choice = ReceiverChoice::kRoundRobin;
  // Whether sends wait for a new receiver after the last one has called Close(), instead of failing.
  bool stay_open = false;
};

// The default of ReceiveOptions::extend_up_to. It means kDurableExtensionDefault for a job that has
// been received, and no extension if the program has chosen another visibility.
inline constexpr Duration kExtensionAutomatic = Duration::min();

struct ReceiveOptions {
  // Values that wait to be received. With 0, a send waits for a receive: a rendezvous.
  size_t buffer = kChannelBufferDefault;
  // The buffer takes no further value from other processes while it holds this many encoded bytes.
  size_t buffer_bytes = kChannelBufferBytesDefault;
  // Whether receives wait for a new sender after the last one has called Close(), instead of failing.
  bool stay_open = false;
  // With kDurable, the values come from the DurableStore. Among the other modes the sender decides.
  DeliveryMode delivery = DeliveryMode::kAtMostOnce;
  // For kDurable: a value that is not acknowledged within `visibility` is delivered again, and
  // becomes a dead letter after `tries_max` deliveries; by default after kDurableTriesDefault, not
  // counting those that fail with a transient error. A Feed repeats a value of this process with
  // pauses of up to `retry_delay`, and discards it only after a `tries_max` that is set.
  Duration visibility = kDurableVisibilityDefault;
  int tries_max = kTriesAutomatic;
  // For kDurable: the values that this receiver holds unacknowledged, the pause after a failed try,
  // and for how long the visibility of a value is extended while this process runs.
  size_t prefetch = 1;
  Duration retry_delay = std::chrono::seconds(1);
  Duration extend_up_to = kExtensionAutomatic;

  bool operator==(const ReceiveOptions&) const = default;
};

// The options of one send. If both times are given, the earlier one counts.
struct SendCall {
  std::optional<Duration> timeout{};  // from now
  std::optional<Time> deadline{};     // on the clock of the System or hub
  std::string_view key{};             // for ReceiverChoice::kByKey; any bytes
};

}  // namespace quern

#endif  // QUERN_CHANNEL_OPTIONS_H_
