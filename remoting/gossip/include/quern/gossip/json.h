// JsonCodec encodes a type as JSON instead of the protobuf format. The type needs the conversions of
// nlohmann/json, a header-only library that only programs with this include need.
//
//   struct Price {
//     std::string symbol;
//     double amount = 0;
//   };
//   NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(Price, symbol, amount)
//   template <>
//   struct quern::Codec<Price> : quern::gossip::JsonCodec<Price> {};
//
// JSON has no form for text that is not UTF-8: its bad bytes arrive as U+FFFD, so two keys of a map
// may become one. NaN, infinity and more than 100 levels cannot be decoded, and a State with them
// is not saved; only in a field that takes null, such as a nlohmann::json, those numbers become null.
// A number that does not fit its field is DATA_LOSS. Thread-safe.

#ifndef QUERN_GOSSIP_JSON_H_
#define QUERN_GOSSIP_JSON_H_

#include <string>
#include <string_view>

#include <nlohmann/json.hpp>

#include "quern/gossip/internal/json_depth.h"
#include "quern/gossip/internal/number_check.h"
#include "quern/runtime/codec.h"
#include "quern/runtime/status.h"

namespace quern::gossip {

template <typename M>
struct JsonCodec : ::quern::internal::WireName<M> {
  static void Encode(const M& message, std::string* out) {
    out->append(
        nlohmann::json(message).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace));
  }

  static Status Decode(std::string_view bytes, M* message) {
    if (IsJsonTooDeep(bytes)) return absl::DataLossError("the JSON is nested too deeply");
    try {
      nlohmann::json given = nlohmann::json::parse(bytes);
      given.get_to(*message);
      return NumberCheck::Run(given, *message);
    } catch (const nlohmann::json::exception& error) {
      return absl::DataLossError(std::string("malformed JSON: ") + error.what());
    }
  }
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_JSON_H_
