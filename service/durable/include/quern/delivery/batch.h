// A Batch<T> is the message in which a ReliableProducer<T> sends, and a Confirmation is the reply. A
// consumer lists both in its Api, and passes each batch to its Marks (marks.h).
//
//   struct LedgerApi : quern::Protocol<quern::Confirmation(quern::Batch<Booking>), int64_t(Total)> {
//     static constexpr std::string_view kKind = "ledger";
//   };
//
// T needs a Codec, and a name if the consumer may be on another node (quern/runtime/codec.h). A
// std::variant carries several types in one order. Batch and Confirmation are value types.

#ifndef QUERN_DELIVERY_BATCH_H_
#define QUERN_DELIVERY_BATCH_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "quern/channel/internal/value_type.h"
#include "quern/runtime/codec.h"
#include "quern/runtime/internal/sign.h"
#include "quern/runtime/status.h"

namespace quern {

namespace delivery {

// Consecutive encoded messages of one producer. Every message before `first` has been confirmed or
// given up. This struct is the format on the wire: add fields only at its end.
struct Parcel {
  void Add(std::string message, ::quern::internal::Sign sign) {
    if (sign.has_value()) {
      signs.resize(messages.size());
      signs.push_back(*sign);
    }
    messages.push_back(std::move(message));
  }
  ::quern::internal::Sign SignAt(size_t index) const {
    return ::quern::internal::SignWithNumber(index < signs.size() ? signs[index] : 0);
  }

  uint64_t stream = 0;  // a random number that identifies the producer
  uint64_t first = 0;   // messages are numbered from 1
  std::vector<std::string> messages = {};
  // A number near the microseconds of the sender's wall clock, which never falls. With it, the sender
  // promises to close the stream on request. A parcel whose `first` is 0 does that: all batches up to
  // its ticket are settled (docs/internals/durable-work.md).
  std::optional<uint64_t> ticket = {};
  std::optional<uint64_t> since = {};  // no batch with a lower ticket had one of these messages
  // Only in the stored record of a sender: the first message may be parked, so it must not be sent.
  std::optional<bool> parks = {};
  // Closes of other producers that travel along, each as its stream and its ticket.
  std::vector<uint64_t> closes = {};
  // Only in the stored record of a sender that parks: when the first message began to use tries, in
  // nanoseconds since 1970.
  std::optional<int64_t> refused_since = {};
  // The Sign beside each message, or 0. It ends with the last message that has one.
  std::vector<uint32_t> signs = {};
};

void EncodeParcel(const Parcel& parcel, std::string* out);
Status DecodeParcel(std::string_view bytes, Parcel* parcel);

// The name of Batch<T> on the wire.
template <typename T>
struct BatchNameText {
  static std::string Make() { return "quern.Batch." + channel::WireTypeName<T>::Get(); }
};
template <typename T>
struct BatchName {};
template <channel::HasWireTypeName T>
struct BatchName<T> {
  static constexpr ::quern::internal::LazyName<BatchNameText<T>> kName{};
};

}  // namespace delivery

template <typename T>
struct Batch {
  delivery::Parcel parcel;  // for Marks and ReliableProducer
};

// A consumer's answer to a batch, as Marks::Apply() returns it. This struct is the format on the wire:
// add fields only at its end.
struct [[nodiscard]] Confirmation {
  uint64_t mark = 0;        // the last message that the consumer needs no more
  uint32_t duplicates = 0;  // messages of the batch that it had applied before
  // If not 0, the consumer has refused the message after `mark` with this absl::StatusCode.
  int32_t refusal_code = 0;
  std::string refusal = {};
  std::optional<std::string> refusal_causes = {};  // for the producer
  std::optional<bool> awaits_close =
      {};  // the consumer has many marks, and wants to retire this one
  // The batch may be a late copy from a retired stream. Its sender repeats it with this ticket.
  std::optional<uint64_t> ticket_needed = {};
  std::optional<bool> has_closed = {};  // all of Parcel::closes; otherwise each is sent by itself
};

template <typename T>
struct Codec<Batch<T>> : delivery::BatchName<T> {
  using Carried = T;

  static void Encode(const Batch<T>& batch, std::string* out) {
    delivery::EncodeParcel(batch.parcel, out);
  }
  static Status Decode(std::string_view bytes, Batch<T>* batch) {
    return delivery::DecodeParcel(bytes, &batch->parcel);
  }
};

}  // namespace quern

#endif  // QUERN_DELIVERY_BATCH_H_
