// The orders that the shop and plain SQL both get. Each product costs one cent.

#ifndef QUERN_BENCH_SERVICE_PURCHASE_H_
#define QUERN_BENCH_SERVICE_PURCHASE_H_

#include <algorithm>
#include <cstdint>
#include <random>

namespace quern::bench {

inline constexpr int kWallets = 2000;
inline constexpr int64_t kFirstCents = 1'000'000;
inline constexpr int64_t kFirstPieces = 100'000'000;

struct Purchase {
  int wallet;
  int low;  // two different products; SQL locks them in this order, which prevents deadlocks
  int high;
};

inline Purchase DrawPurchase(std::mt19937& random, int products) {
  const auto below = [&](int end) { return std::uniform_int_distribution(0, end - 1)(random); };
  const int one = below(products);
  const int other = (one + 1 + below(products - 1)) % products;
  return {below(kWallets), std::min(one, other), std::max(one, other)};
}

}  // namespace quern::bench

#endif  // QUERN_BENCH_SERVICE_PURCHASE_H_
