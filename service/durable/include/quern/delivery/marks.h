// Marks are a consumer's memory of reliable delivery: the last message that it has applied from each
// producer. With them it drops duplicates. A grain keeps them in its State, so that they are saved
// in the same write as the effects of the messages:
//
//   struct Book {
//     int64_t cents = 0;
//     quern::Marks marks;
//   };
//   struct Ledger : quern::Grain<LedgerApi> {
//     quern::StatusOr<quern::Confirmation> On(const quern::Batch<Booking>& batch) {
//       const auto add = [&](const Booking& booking) { book->cents += booking.cents; };
//       return book.SaveThen(book->marks.Apply(batch, add));
//     }
//     int64_t On(const Total&) { return book->cents; }
//     quern::State<Book> book{this};
//   };
//
// An actor keeps them as a member, and returns the result of Apply(). Its marks end with its other
// members, so after a restart it gets the unconfirmed messages again.
//
// A mark stays for as long as its sender may repeat a message, however many senders there are. Senders
// close their streams when the consumer has many, so the marks stay small. State::Clear() keeps open marks,
// and a store with rows writes only those that have changed,
// unless they lie in a container or the state has a Codec of its own.
//
// A value type with a Codec. Owner only.

#ifndef QUERN_DELIVERY_MARKS_H_
#define QUERN_DELIVERY_MARKS_H_

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "quern/delivery/batch.h"
#include "quern/delivery/limits.h"
#include "quern/runtime/codec.h"
#include "quern/runtime/internal/mark_table.h"
#include "quern/runtime/status.h"

namespace quern {

struct ScheduleTick;

class Marks {
 public:
  Marks() = default;
  // Keeps at most `producers_max` marks of senders that can no longer repeat a message, in place of
  // kMarksDefault. The marks of all other senders stay.
  explicit Marks(size_t producers_max) : producers_max_(producers_max) {}

  // Calls `handle(T)` for each message of the batch that is new, in order. `handle` returns void or
  // a Status, and may suspend. An error refuses the message and ends the batch, so `handle` must
  // not have changed anything then. The producer sends a refused message again
  // (ProducerOptions::tries). A message that does not decode is refused, too. Exceptions pass
  // through. The batch of an unknown producer may be refused as a whole:
  //   RESOURCE_EXHAUSTED   kMarksOpenMax marks are open. The producer waits.
  //   UNAVAILABLE          It may be a late copy. The producer proves the opposite by itself.
  //   FAILED_PRECONDITION  It is older than a mark that has expired, and may have been applied.
  template <typename T, typename Handler>
    requires std::invocable<Handler&, T>
  Confirmation Apply(const Batch<T>& batch, Handler&& handle) {
    return ApplyAs(internal::SignOf<T>(), batch.parcel,
                   [&handle](std::string_view bytes) -> Status {
                     T message{};
                     if (Status read = channel::DecodeStored(bytes, &message); !read.ok())
                       return read;
                     if constexpr (std::is_void_v<std::invoke_result_t<Handler&, T>>) {
                       handle(std::move(message));
                       return absl::OkStatus();
                     } else {
                       return handle(std::move(message));
                     }
                   });
  }

  // Like Apply(), with the bytes of each message.
  Confirmation ApplyEncoded(const delivery::Parcel& parcel,
                            const std::function<Status(std::string_view)>& handle);

  // Return how many producers are remembered, and how many were forgotten before they had closed.
  size_t size() const { return table_.entries.size(); }
  uint64_t forgotten() const { return table_.forgotten; }

 private:
  friend struct Codec<Marks>;
  friend struct ScheduleTick;

  using Life = internal::MarkLife;
  using Entry = internal::MarkEntry;

  // Implements ScheduleTick::ApplyOnce().
  Status ApplyTick(const ScheduleTick& tick, const std::function<Status()>& handle);

  // `reader` is the sign of the type as which `handle` decodes the messages.
  Confirmation ApplyAs(internal::Sign reader, const delivery::Parcel& parcel,
                       const std::function<Status(std::string_view)>& handle);
  Confirmation ApplyOwnStream(internal::Sign reader, const delivery::Parcel& parcel,
                              const std::function<Status(std::string_view)>& handle);
  Confirmation ApplyMessages(internal::Sign reader, const delivery::Parcel& parcel,
                             const std::function<Status(std::string_view)>& handle);

  // Decides on the batch of an unknown producer, which has a ticket.
  Status Admit(const delivery::Parcel& parcel, Confirmation* confirmation);
  // Lets open marks expire if there are many. `now` is in microseconds of a sender's wall clock.
  Status MakeRoom(uint64_t now);
  // Returns false if the stream is unknown.
  bool Close(uint64_t stream, uint64_t ticket);

  // Returns the entry of a producer, which is the most recent one from now on. Valid until the next
  // call.
  Entry& Touch(uint64_t stream, Life life_if_new = Life::kCounted);
  Entry* Find(uint64_t stream);
  size_t CountOpen() const;
  // Removes the oldest entries that are not open, until `kept` are left.
  void Trim(size_t kept);

  size_t producers_max_ = kMarksDefault;
  internal::MarkTable table_;
};

template <>
struct Codec<Marks> {
  static constexpr bool kAlwaysDecodes = true;
  static void Encode(const Marks& marks, std::string* out);
  // Leaves the bound of `*marks` as it is.
  //   DATA_LOSS            The bytes are malformed.
  //   FAILED_PRECONDITION  A newer version has written them.
  static Status Decode(std::string_view bytes, Marks* marks);
  // Returns true if a sender may still repeat a message.
  static bool OutlivesClear(const Marks& marks);

  // For the runtime, which stores a large table as rows.
  using WithTable = Marks;
  static internal::MarkTable& TableOf(Marks& marks) { return marks.table_; }
};

}  // namespace quern

#endif  // QUERN_DELIVERY_MARKS_H_
