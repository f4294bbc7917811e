// A SharedMessage is a decoded message of a topic that all its subscribers in this process read. It
// never changes, and is reference-counted. The counters in its header are 0; subscribers with others
// share a copy per pair of counters.
//
// Thread-safe.

#ifndef QUERN_CHANNEL_SRC_TOPIC_SHARED_MESSAGE_H_
#define QUERN_CHANNEL_SRC_TOPIC_SHARED_MESSAGE_H_

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>

#include "local/identity.h"
#include "quern/channel/internal/topic_type.h"
#include "quern/runtime/internal/envelope.h"
#include "topic/publication.h"

namespace quern::topic {

// The fields of a TopicHeader that belong to the subscription.
struct Counters {
  bool operator==(const Counters&) const = default;

  uint64_t lost = 0;
  uint64_t interruptions = 0;
};

// Sets the other fields. `header` may be null.
void FillHeader(const Publication& publication, TopicHeader* header);

class alignas(kSharedAlignmentMax) SharedMessage {
 public:
  struct Release {
    void operator()(SharedMessage* message) const;
  };
  using Ptr = std::unique_ptr<SharedMessage, Release>;

  // Returns null if the bytes do not decode. The type must have `copy`.
  static Ptr Decode(const TopicType& type, const Publication& publication,
                    const channel::DecodeScope& scope);

  Ptr Share() {
    refs_.fetch_add(1, std::memory_order_relaxed);
    return Ptr(this);
  }

  // Returns this message with these counters, or null if its copy throws. The result lives as long as
  // this message and `own`, which gets a copy that is not shared.
  SharedMessage* With(const Counters& counters, Ptr* own) {
    return counters == Counters() ? this : FindOrCopy(counters, own);
  }

  const TopicType& type() const { return type_; }
  size_t bytes() const { return bytes_; }  // encoded
  void* message() { return envelope_.storage(); }
  // Returns the message as MessageSource::Lend() does.
  internal::Envelope* envelope() { return &envelope_; }

 private:
  struct Free {
    void operator()(SharedMessage* unbuilt) const;
  };

  SharedMessage(const TopicType& type, uint32_t bytes) : type_(type), bytes_(bytes) {}
  static std::unique_ptr<SharedMessage, Free> Allocate(const TopicType& type, size_t bytes);
  SharedMessage* FindOrCopy(const Counters& counters, Ptr* own);

  const TopicType& type_;
  std::atomic<uint32_t> refs_{1};
  const uint32_t bytes_;
  std::atomic<SharedMessage*> next_copy_{nullptr};                        // counted
  alignas(kSharedAlignmentMax) internal::Envelope envelope_{uint8_t{0}};  // the message follows it
};

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_SRC_TOPIC_SHARED_MESSAGE_H_
