// The subscriptions that grains make for themselves on the nodes of a cluster (docs/internals/wire.md).
// Users never include this header.
//
// Thread-safe.

#ifndef QUERN_CHANNEL_INTERNAL_GRAIN_SUBSCRIPTIONS_H_
#define QUERN_CHANNEL_INTERNAL_GRAIN_SUBSCRIPTIONS_H_

#include <memory>
#include <string>
#include <type_traits>
#include <utility>

#include "quern/channel/feed.h"
#include "quern/channel/internal/topic_type.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/internal/message_source.h"
#include "quern/runtime/internal/wire_table.h"

namespace quern {
class System;
}

namespace quern::topic {

// The part of a subscription that depends on the type of its values and on the Api of its target.
struct SubscriberType {
  const TopicType* values;
  bool has_header;  // the target gets a TopicMessage
  const std::string& (*delivered_name)();
  std::unique_ptr<channel::Courier> (*make_courier)(
      channel::ReceiveHandle, const internal::CellPtr<internal::Cell>& target);
  const internal::SourceType* source;  // null unless actors can share its messages
};

// Returns SubscriberType::source. The alternatives of a variant are no messages that could be shared.
template <typename T, typename Api, typename Delivered>
constexpr const internal::SourceType* SourceTypeOf() {
  if constexpr (kIsShared<T> && Accepts<Api, Delivered>) {
    if constexpr (std::is_void_v<ReplyOf<Api, Delivered>>)
      return &internal::kSourceType<Api, Delivered>;
  }
  return nullptr;
}

template <typename T, typename Api>
constexpr SubscriberType MakeSubscriberType() {
  constexpr bool kWhole = Accepts<Api, TopicMessage<T>>;
  using Delivered = std::conditional_t<kWhole, TopicMessage<T>, T>;
  static_assert(channel::kTakesValues<Api, Delivered>,
                "the Api does not accept the values of this channel");
  return {kWhole ? &kTopicType<T> : &kBareTopicType<T>, kWhole, &TypeNameOf<Delivered>,
          [](channel::ReceiveHandle handle,
             const internal::CellPtr<internal::Cell>& target) -> std::unique_ptr<channel::Courier> {
            return std::make_unique<channel::CourierOf<Delivered, Api, /*kEncodes=*/true>>(
                Receiver<Delivered>(std::move(handle)), Ref<Api>::FromCell(target));
          },
          SourceTypeOf<T, Api, Delivered>()};
}

template <typename T, typename Api>
inline constexpr SubscriberType kSubscriberType = MakeSubscriberType<T, Api>();

// An entry in the list of all SubscriberTypes of the program. It adds itself before main(), because a node
// has to continue a stored subscription even if it has never run the call that made it.
struct KnownSubscriber {
  KnownSubscriber(const internal::WireTable& its_api, const SubscriberType& its_type);

  // Returns the head of the list, or null.
  static const KnownSubscriber* First();

  const internal::WireTable& api;
  const SubscriberType& type;
  const KnownSubscriber* next = nullptr;
};

template <typename T, typename Api>
inline const KnownSubscriber kKnownSubscriber{internal::kWireTable<Api>, kSubscriberType<T, Api>};

// Hosts a kind for the subscriptions of each hosted kind whose Api is in that list. A node calls it once,
// before it joins. Fails as System::Host().
Status HostGrainSubscriptions(System& system);

// Returns the grain whose subscriptions `id` keeps, or `id` itself if it is any other grain.
GrainId SubscriberOf(const GrainId& id);

}  // namespace quern::topic

#endif  // QUERN_CHANNEL_INTERNAL_GRAIN_SUBSCRIPTIONS_H_
