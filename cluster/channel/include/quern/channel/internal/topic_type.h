// A TopicType describes TopicMessage<T> to the code in the library. Users never include this header.

#ifndef QUERN_CHANNEL_INTERNAL_TOPIC_TYPE_H_
#define QUERN_CHANNEL_INTERNAL_TOPIC_TYPE_H_

#include <cstddef>
#include <new>
#include <string>
#include <string_view>
#include <utility>

#include "quern/channel/internal/plain_data.h"
#include "quern/channel/internal/value_type.h"
#include "quern/channel/topic_options.h"

namespace quern::topic {

struct TopicType {
  channel::ValueType message;             // its name, sign and decoder are those of T
  TopicHeader* (*header)(void* message);  // returns null if the message is a bare T
  bool has_header = true;
  // Null unless subscribers may share one decoded message.
  void (*copy)(void* to, const void* from) = nullptr;
};

inline constexpr size_t kSharedAlignmentMax = 16;

template <typename T>
inline constexpr bool kIsShared = alignof(T) <= kSharedAlignmentMax && IsPlainData<T>();

// Returns TopicType::copy for a Message that has a T.
template <typename T, typename Message>
constexpr decltype(TopicType::copy) CopierOf() {
  if constexpr (kIsShared<T>) {
    return [](void* to, const void* from) { new (to) Message(*static_cast<const Message*>(from)); };
  } else {
    return nullptr;
  }
}

template <typename T>
const std::string& TypeNameOf() {
  static const std::string* const kName = new std::string(channel::WireTypeName<T>::Get());
  return *kName;
}

template <typename T>
constexpr TopicType MakeTopicType() {
  TopicType type{channel::LocalValueType<TopicMessage<T>>(), [](void* message) -> TopicHeader* {
                   return static_cast<TopicMessage<T>*>(message);
                 }};
  type.copy = CopierOf<T, TopicMessage<T>>();
  type.message.wire_name = &channel::WireTypeName<T>::Get;
  type.message.sign = internal::SignOf<T>();
  type.message.decode = [](std::string_view bytes, void* to) {
    (void)&channel::kUsedType<T>;
    TopicMessage<T> message;
    Status status = Codec<T>::Decode(bytes, &message.value);
    if (status.ok()) new (to) TopicMessage<T>(std::move(message));
    return status;
  };
  return type;
}

template <typename T>
inline constexpr TopicType kTopicType = MakeTopicType<T>();
template <typename T>
inline constexpr TopicType kBareTopicType{channel::NamedValueType<T>(),
                                          [](void*) -> TopicHeader* { return nullptr; },
                                          /*has_header=*/false, CopierOf<T, T>()};

// A TopicMessage on its way to an actor or grain on another node.
struct TravellingMessage {
  TopicHeader header;
  std::string value;
  internal::Sign sign = {};
};

// Returns the name of the TopicMessage of a type.
inline std::string MessageNameOf(const std::string& type) {
  return "quern.TopicMessage<" + type + ">";
}

// A name that is made at its first use, because that of T may not exist before main().
template <typename T>
struct MessageName {
  operator std::string_view() const {  // NOLINT: it stands for a constant
    static const std::string* const kName = new std::string(MessageNameOf(TypeNameOf<T>()));
    return *kName;
  }
};

}  // namespace quern::topic

template <quern::channel::CanTravel T>
struct quern::Codec<quern::TopicMessage<T>> {
  static constexpr topic::MessageName<T> kName{};

  static void Encode(const TopicMessage<T>& message, std::string* out) {
    topic::TravellingMessage travelling{message, {}};
    internal::EncodeBytes(message.value, &travelling.value);
    travelling.sign = internal::SignBeside(internal::SignOf<T>(), travelling.value);
    Codec<topic::TravellingMessage>::Encode(travelling, out);
  }

  static Status Decode(std::string_view bytes, TopicMessage<T>* message) {
    topic::TravellingMessage travelling;
    Status read = Codec<topic::TravellingMessage>::Decode(bytes, &travelling);
    static_cast<TopicHeader&>(*message) = std::move(travelling.header);
    read.Update(internal::CheckSign(travelling.sign, internal::SignOf<T>(), travelling.value));
    return read.ok() ? Codec<T>::Decode(travelling.value, &message->value) : read;
  }
};

#endif  // QUERN_CHANNEL_INTERNAL_TOPIC_TYPE_H_
