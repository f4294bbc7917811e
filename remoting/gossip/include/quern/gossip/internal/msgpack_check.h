// A pass over MessagePack that builds no values. It protects MsgpackCodec from the recursion of
// nlohmann/json's reader, which has no limit of its own. Users never include this header.

#ifndef QUERN_GOSSIP_INTERNAL_MSGPACK_CHECK_H_
#define QUERN_GOSSIP_INTERNAL_MSGPACK_CHECK_H_

#include <bitset>
#include <cstddef>
#include <string>
#include <string_view>

#include <nlohmann/json.hpp>

#include "quern/gossip/message_limits.h"
#include "quern/runtime/status.h"

namespace quern::gossip {

class MsgpackCheck final : public nlohmann::json::json_sax_t {
 public:
  // DATA_LOSS  `bytes` is not exactly one value, or has more than limits::kJsonDepthMax levels.
  static Status Run(std::string_view bytes) {
    MsgpackCheck check(bytes.size());
    nlohmann::json::sax_parse(bytes, &check, nlohmann::json::input_format_t::msgpack);
    return check.status_;
  }

  bool null() override { return EndValue(); }
  bool boolean(bool /*value*/) override { return EndValue(); }
  bool number_integer(number_integer_t /*value*/) override { return EndValue(); }
  bool number_unsigned(number_unsigned_t /*value*/) override { return EndValue(); }
  bool number_float(number_float_t /*value*/, const string_t& /*text*/) override {
    return EndValue();
  }
  bool string(string_t& /*value*/) override { return EndValue(); }
  bool binary(binary_t& /*value*/) override { return EndValue(); }
  bool start_object(size_t /*size*/) override { return Open(/*is_map=*/true); }
  bool start_array(size_t /*size*/) override { return Open(/*is_map=*/false); }
  bool end_object() override { return Close(); }
  bool end_array() override { return Close(); }

  bool key(string_t& /*value*/) override {
    expects_key_ = false;
    return true;
  }

  bool parse_error(size_t position, const std::string& /*token*/,
                   const nlohmann::json::exception& error) override {
    const bool is_bad_key = expects_key_ && position <= size_;  // and not the end of the input
    status_ = absl::DataLossError(is_bad_key
                                      ? "the MessagePack has a key that is not a string, at byte " +
                                            std::to_string(position)
                                      : std::string("malformed MessagePack: ") + error.what());
    return false;
  }

 private:
  static constexpr size_t kDepthMax = limits::kJsonDepthMax;

  explicit MsgpackCheck(size_t size) : size_(size) {}

  bool Open(bool is_map) {
    if (depth_ == kDepthMax) {
      status_ = absl::DataLossError("the MessagePack is nested deeper than " +
                                    std::to_string(kDepthMax) + " levels");
      return false;
    }
    is_map_[depth_++] = is_map;
    expects_key_ = is_map;
    return true;
  }

  bool Close() {
    --depth_;
    return EndValue();
  }

  bool EndValue() {
    expects_key_ = depth_ > 0 && is_map_[depth_ - 1];
    return true;
  }

  const size_t size_;
  size_t depth_ = 0;
  std::bitset<kDepthMax> is_map_;  // per open level
  bool expects_key_ = false;
  Status status_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_INTERNAL_MSGPACK_CHECK_H_
