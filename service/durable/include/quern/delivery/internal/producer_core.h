// The part of ReliableProducer<T> that does not depend on T. Its methods have the contracts of that
// class. Thread-safe.

#ifndef QUERN_DELIVERY_INTERNAL_PRODUCER_CORE_H_
#define QUERN_DELIVERY_INTERNAL_PRODUCER_CORE_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "quern/delivery/batch.h"
#include "quern/delivery/producer_options.h"
#include "quern/runtime/clock.h"
#include "quern/runtime/future.h"
#include "quern/runtime/ref.h"
#include "quern/runtime/status.h"

namespace quern {
class System;
}

namespace quern::delivery {

// A Ref to a consumer, without the type of its messages.
struct ConsumerLink {
  using Done = std::function<void(StatusOr<Confirmation>)>;

  std::string path;  // empty for an empty Ref
  std::string type;  // the name of the messages, if they have one
  std::function<PendingAsk(Parcel parcel, Duration timeout, Done done)> ask;
  Ref<Protocol<>> ref;
  ::quern::internal::Sign sign = {};  // of the messages
};

struct EncodedCallbacks {
  std::function<void(uint64_t sequence)> on_confirmed;
  std::function<void(uint64_t sequence, std::string_view bytes, const Status& why)> on_given_up;
};

class ProducerCore {
 public:
  static StatusOr<std::unique_ptr<ProducerCore>> Open(System& system, ConsumerLink consumer,
                                                      ProducerOptions options,
                                                      EncodedCallbacks callbacks);
  virtual ~ProducerCore() = default;

  virtual StatusOr<uint64_t> Send(std::string bytes, Duration timeout) = 0;
  virtual StatusOr<uint64_t> TrySend(std::string bytes) = 0;
  virtual Status Flush(Duration timeout) = 0;
  virtual Status Close(Duration timeout) = 0;
  virtual Status Redirect(ConsumerLink consumer) = 0;
  virtual ProducerStats stats() const = 0;
};

}  // namespace quern::delivery

#endif  // QUERN_DELIVERY_INTERNAL_PRODUCER_CORE_H_
