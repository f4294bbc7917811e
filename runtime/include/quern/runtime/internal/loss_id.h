// A store keeps a loss that is not accepted as one text, which ends with a random id: "it has gone back to an
// earlier time; loss 3f2a9c1d5e7b". An operator accepts the loss by that id, so no acceptance covers a later one.
//
// Users never include this header. Pure functions.

#ifndef QUERN_RUNTIME_INTERNAL_LOSS_ID_H_
#define QUERN_RUNTIME_INTERNAL_LOSS_ID_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace quern::internal {

inline constexpr std::string_view kBeforeLossId = "; loss ";
inline constexpr size_t kLossIdDigits = 12;

// Returns the lowest hexadecimal digits of the number.
inline std::string LossIdOf(uint64_t number) {
  std::string id(kLossIdDigits, '0');
  for (size_t i = kLossIdDigits; i-- > 0; number >>= 4U) id[i] = "0123456789abcdef"[number & 15U];
  return id;
}

// Returns "" if the text has no id.
inline std::string LossIdIn(const std::string& loss) {
  const size_t at = loss.rfind(kBeforeLossId);
  return at == std::string::npos ? "" : loss.substr(at + kBeforeLossId.size());
}

inline std::string WithoutLossId(const std::string& loss) {
  return loss.substr(0, loss.rfind(kBeforeLossId));
}

inline std::string WithLossId(const std::string& loss, uint64_t random) {
  return WithoutLossId(loss).append(kBeforeLossId).append(LossIdOf(random));
}

inline bool LacksLossId(const std::string& loss) { return !loss.empty() && LossIdIn(loss).empty(); }

inline bool IsLossAmong(const std::string& loss, const std::vector<std::string>& ids) {
  const std::string id = LossIdIn(loss);
  return !id.empty() && std::ranges::find(ids, id) != ids.end();
}

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_LOSS_ID_H_
