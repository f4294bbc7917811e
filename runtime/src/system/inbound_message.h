// Turns a message from a peer into an envelope. Thread-safe.

#ifndef QUERN_RUNTIME_SRC_SYSTEM_INBOUND_MESSAGE_H_
#define QUERN_RUNTIME_SRC_SYSTEM_INBOUND_MESSAGE_H_

#include <cstdint>
#include <string_view>

#include "quern/runtime/internal/wire_table.h"
#include "quern/runtime/network_inbox.h"

namespace quern::internal {

class SystemCore;
struct JsonShape;

// How the messages of one type for one kind are decoded. Valid as long as the system.
struct InboundType {
  std::string_view kind{};
  const WireEntry* entry = nullptr;
  uint16_t index = 0;                        // of the entry in its table
  const JsonShape* reply_as_json = nullptr;  // if it is set, the body of a reply is its JSON
};

// Looks a type up.
//   NOT_FOUND  The kind is unknown here, or has no such message.
StatusOr<InboundType> FindInboundType(SystemCore& core, std::string_view kind,
                                      std::string_view type_name);

// Implements NetworkInbox::Decode(). The epoch of the sender is checked when the message is delivered.
StatusOr<RemoteMessage> DecodeInbound(SystemCore& core, const InboundType& type,
                                      ArrivedMessage& message);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_SYSTEM_INBOUND_MESSAGE_H_
