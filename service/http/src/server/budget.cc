#include "server/budget.h"

#include <algorithm>
#include <utility>

#include <absl/hash/hash.h>

namespace quern::http {
namespace {

// All clients behind a proxy have one address, so a client may take nearly all.
constexpr size_t kClientTimesFree = 15;

}  // namespace

uint16_t Budget::HolderOf(std::string_view name, std::string_view more) {
  const size_t hash = absl::Hash<std::pair<std::string_view, std::string_view>>()({name, more});
  return static_cast<uint16_t>(1 + hash % (std::tuple_size_v<Counts> - 1));
}

std::shared_ptr<Budget> Budget::Make(size_t total) {
  return {new Budget(total), [](Budget* budget) { budget->Return(0, 1); }};
}

bool Budget::HasRoom(Holders holders, size_t amount, size_t scale) const {
  const size_t used = used_.load(std::memory_order_relaxed) - 1;
  if (used == 0) return true;
  const size_t total = total_ * scale;
  if (used + amount > total) return false;
  const size_t free = total - used;
  return (holders.grain == 0 || grains_[holders.grain].load(std::memory_order_relaxed) < free) &&
         (holders.client == 0 ||
          clients_[holders.client].load(std::memory_order_relaxed) / kClientTimesFree < free);
}

Credit Budget::Take(Holders holders, size_t amount) {
  if (amount == 0) return {};
  const auto cost = static_cast<uint32_t>(std::min<size_t>(amount, UINT32_MAX));
  used_.fetch_add(cost, std::memory_order_relaxed);
  if (holders.client != 0) clients_[holders.client].fetch_add(cost, std::memory_order_relaxed);
  if (holders.grain != 0) grains_[holders.grain].fetch_add(cost, std::memory_order_relaxed);
  return {this, uint64_t{holders.client} << 16 | holders.grain, cost};
}

void Budget::Return(uint64_t holders, uint32_t amount) {
  if (holders >> 16 != 0) clients_[holders >> 16].fetch_sub(amount, std::memory_order_relaxed);
  if ((holders & 0xFFFF) != 0)
    grains_[holders & 0xFFFF].fetch_sub(amount, std::memory_order_relaxed);
  // Acquire and release put the accesses of all other threads before the deletion.
  if (used_.fetch_sub(amount, std::memory_order_acq_rel) == amount) delete this;
}

}  // namespace quern::http
