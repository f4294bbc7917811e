// MsgpackCodec encodes a type as MessagePack instead of the protobuf format. The type needs the same
// conversions of nlohmann/json as for JsonCodec (json.h).
//
//   struct Trade {
//     std::string symbol;
//     double amount = 0;
//   };
//   NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Trade, symbol, amount)
//   template <>
//   struct quern::Codec<Trade> : quern::gossip::MsgpackCodec<Trade> {};
//
// A struct is a map from the names of its fields. Binary data and extensions, such as timestamps,
// need a field of type nlohmann::json::binary_t. Text keeps its bytes, but other libraries may refuse
// text that is not UTF-8. Keys that are not strings and more than 100 levels cannot be decoded.
// Decoding takes memory in proportion to the input, whatever lengths that declares. A number that
// does not fit its field is DATA_LOSS. Thread-safe.

#ifndef QUERN_GOSSIP_MSGPACK_H_
#define QUERN_GOSSIP_MSGPACK_H_

#if !__has_include(<nlohmann/json.hpp>)
#error "quern/gossip/msgpack.h needs nlohmann/json: install nlohmann-json3-dev (Debian's name)"
#endif

#include <exception>
#include <string>
#include <string_view>

#include <nlohmann/json.hpp>

#include "quern/gossip/internal/msgpack_check.h"
#include "quern/gossip/internal/number_check.h"
#include "quern/runtime/codec.h"
#include "quern/runtime/status.h"

namespace quern::gossip {

template <typename M>
struct MsgpackCodec : ::quern::internal::WireName<M> {
  static void Encode(const M& message, std::string* out) {
    nlohmann::json::to_msgpack(nlohmann::json(message), *out);
  }

  // DATA_LOSS  `bytes` is not exactly one value of MessagePack, or that value does not fit M.
  static Status Decode(std::string_view bytes, M* message) {
    try {
      if (Status sound = MsgpackCheck::Run(bytes); !sound.ok()) return sound;
      nlohmann::json given = nlohmann::json::from_msgpack(bytes);
      given.get_to(*message);
      return NumberCheck::Run(given, *message);
    } catch (const std::exception& error) {
      return absl::DataLossError(std::string("the MessagePack does not fit its type: ") +
                                 error.what());
    }
  }
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_MSGPACK_H_
