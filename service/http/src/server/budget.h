// A Budget bounds bytes or calls, and keeps one client or grain from taking all. A holder gets more only while
// it has less than a multiple of what is free: the dynamic thresholds of Choudhury and Hahne (1998). So a grain
// gets at most a half, n slow grains leave 1 / (n + 1), and a client leaves a sixteenth.
//
// Holders are counted by their hashes, so two rarely share a count. Thread-safe; threads that take at the same
// moment may each exceed the bound by their amount.

#ifndef QUERN_HTTP_SRC_SERVER_BUDGET_H_
#define QUERN_HTTP_SRC_SERVER_BUDGET_H_

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "quern/runtime/credit.h"

namespace quern::http {

class Budget final : private CreditAccount {
 public:
  // Results of HolderOf(); 0 stands for none.
  struct Holders {
    uint16_t client = 0;
    uint16_t grain = 0;
  };
  static uint16_t HolderOf(std::string_view name, std::string_view more = {});

  // Credits may outlive the result.
  static std::shared_ptr<Budget> Make(size_t total);

  // `scale` multiplies the total. An unused budget has room for any amount.
  bool HasRoom(Holders holders, size_t amount, size_t scale = 1) const;
  // Counts the amount, whether there is room or not, until the result is destroyed.
  Credit Take(Holders holders, size_t amount);

 private:
  using Counts = std::array<std::atomic<uint32_t>, 8192>;

  explicit Budget(size_t total) : total_(total) {}
  ~Budget() = default;
  void Return(uint64_t holders, uint32_t amount) override;

  const size_t total_;
  std::atomic<size_t> used_ = 1;  // and 1 for the owner, so that zero ends its life
  Counts clients_{};
  Counts grains_{};
};

}  // namespace quern::http

#endif  // QUERN_HTTP_SRC_SERVER_BUDGET_H_
