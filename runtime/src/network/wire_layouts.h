// The layouts of a message and of its reply, as a connection declares them once for each type. The
// receiver translates in both directions, so the sender needs no layout of its peer. Thread-safe.

#ifndef QUERN_RUNTIME_SRC_NETWORK_WIRE_LAYOUTS_H_
#define QUERN_RUNTIME_SRC_NETWORK_WIRE_LAYOUTS_H_

#include <string>
#include <string_view>

#include "codec/own_layout.h"
#include "codec/wire_sort.h"
#include "quern/runtime/internal/wire_table.h"
#include "quern/runtime/status.h"

namespace quern::internal {

// Returns the declaration of this program, which is never destroyed: the length of the message's
// layout, that layout, and the reply's. A bare value has its sort in the place of a layout.
const std::string& LayoutsOf(const WireEntry& entry);

// Returns true if the message is a number or a bool, whose name on the wire does not tell its type.
inline bool IsBareNumber(const WireEntry& entry) {
  const WireForm::Kind kind = entry.message_form.kind;
  return kind == WireForm::Kind::kInteger || kind == WireForm::Kind::kReal ||
         kind == WireForm::Kind::kBool;
}

// The translations for the messages of a peer whose declaration differs from that of this program.
struct PeerLayouts {
  //   DATA_LOSS  `declared` is malformed.
  static StatusOr<PeerLayouts> Read(const WireEntry& entry, std::string_view declared);

  std::string_view message_layout;  // the peer's; it points into `declared`
  TranslationPtr message;           // null if the message is read as it is
  TranslationPtr reply;             // null if the reply is sent as it is
  WireSort message_sort;
  WireSort reply_sort;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_NETWORK_WIRE_LAYOUTS_H_
