#include "topic/shared_message.h"

#include <new>
#include <utility>

#include "quern/runtime/internal/guarded_call.h"

namespace quern::topic {
namespace {

// A message keeps at most this many copies with other counters.
constexpr int kCopiesMax = 8;

static_assert(alignof(SharedMessage) <= __STDCPP_DEFAULT_NEW_ALIGNMENT__);

}  // namespace

void FillHeader(const Publication& publication, TopicHeader* header) {
  if (header == nullptr) return;
  header->topic = publication.topic;
  header->node = publication.node;
  header->sequence = publication.log_sequence;
}

void SharedMessage::Free::operator()(SharedMessage* unbuilt) const { ::operator delete(unbuilt); }

// Each release publishes the reads of its thread, and the last one acquires them before the destructor.
void SharedMessage::Release::operator()(SharedMessage* message) const {
  while (message != nullptr && message->refs_.fetch_sub(1, std::memory_order_acq_rel) == 1) {
    message->type_.message.destroy(message->message());
    Free()(std::exchange(message, message->next_copy_.load(std::memory_order_relaxed)));
  }
}

std::unique_ptr<SharedMessage, SharedMessage::Free> SharedMessage::Allocate(const TopicType& type,
                                                                            size_t bytes) {
  void* const memory = ::operator new(sizeof(SharedMessage) + type.message.size);
  return std::unique_ptr<SharedMessage, Free>(
      ::new (memory) SharedMessage(type, static_cast<uint32_t>(bytes)));
}

SharedMessage::Ptr SharedMessage::Decode(const TopicType& type, const Publication& publication,
                                         const channel::DecodeScope& scope) {
  auto unbuilt = Allocate(type, publication.value.size());
  const channel::Identity identity{.type = type.message, .decode_scope = scope};
  if (!identity.Decode(publication.value, publication.sign, unbuilt->message()).ok())
    return nullptr;
  Ptr decoded(unbuilt.release());
  FillHeader(publication, type.header(decoded->message()));
  return decoded;
}

// The exchange releases a finished copy to the loads of other subscribers. If two append at once, the
// second keeps its copy to itself.
SharedMessage* SharedMessage::FindOrCopy(const Counters& counters, Ptr* own) {
  if (!type_.has_header) return this;
  SharedMessage* last = this;
  int copies = 0;
  for (; SharedMessage* next = last->next_copy_.load(std::memory_order_acquire); ++copies) {
    const TopicHeader& header = *type_.header(next->message());
    if (counters == Counters{header.lost, header.interruptions}) return next;
    last = next;
  }
  const auto copy = [&] {
    auto unbuilt = Allocate(type_, bytes_);
    type_.copy(unbuilt->message(), message());
    own->reset(unbuilt.release());
  };
  if (internal::ThrownBy(copy).has_value()) return nullptr;
  TopicHeader& header = *type_.header((*own)->message());
  header.lost = counters.lost;
  header.interruptions = counters.interruptions;
  SharedMessage* none = nullptr;
  const bool is_kept = copies < kCopiesMax && last->next_copy_.compare_exchange_strong(
                                                  none, own->get(), std::memory_order_release);
  return is_kept ? own->release() : own->get();
}

}  // namespace quern::topic
