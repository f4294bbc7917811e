// AskMany() sends one message to many grains, and returns their answers. The grains of one kind on
// another node share one message on the wire, and their answers share one, too.
//
//   std::vector<quern::Ref<CartApi>> carts;
//   for (const std::string& user : users) carts.push_back(system.Grain<CartApi>(user));
//   std::vector<quern::StatusOr<int>> sizes = quern::AskMany(carts, Count{}, 2s);  // in order
//
// Each grain gets its own copy and its own result, as from Ref::Ask(); a slow or failing grain affects
// no other. A grain whose node is not known yet is asked by itself, and so is an actor. An ask of
// AskMany() may overtake earlier messages of its sender to another node.
//
// Thread-safe.

#ifndef QUERN_ASK_MANY_H_
#define QUERN_ASK_MANY_H_

#include <memory>
#include <vector>

#include "quern/runtime/ask.h"
#include "quern/runtime/ref.h"

namespace quern {

namespace internal {

// Collects asks to grains, and passes them to the network layer together.
class AskBatch {
 public:
  AskBatch();
  ~AskBatch();

  // Returns a cell that adds an ask for `target` to this batch, or `target` if it has to be asked by
  // itself. The cell must not be used after Send().
  CellPtr<Cell> Through(const CellPtr<Cell>& target);
  void Send();

 private:
  struct Asks;
  const std::unique_ptr<Asks> asks_;
};

}  // namespace internal

// Sends the asks and returns at once. The results are awaited later, as in ask.h. Never suspends.
template <typename Api, typename M>
  requires Accepts<Api, M>
std::vector<Pending<ReplyOf<Api, M>>> AskManyAsync(const std::vector<Ref<Api>>& grains,
                                                   const M& message,
                                                   Duration timeout = internal::kDefaultTimeout) {
  std::vector<Pending<ReplyOf<Api, M>>> pending;
  pending.reserve(grains.size());
  internal::AskBatch batch;
  for (const Ref<Api>& grain : grains) {
    pending.push_back(Ref<Api>::FromCell(batch.Through(grain.cell())).AskAsync(message, timeout));
  }
  batch.Send();
  return pending;
}

// Returns the results in the order of `grains`. Suspends; blocks a plain thread.
template <typename Api, typename M>
  requires Accepts<Api, M>
auto AskMany(const std::vector<Ref<Api>>& grains, const M& message,
             Duration timeout = internal::kDefaultTimeout) {
  return AwaitAll(AskManyAsync(grains, message, timeout));
}

}  // namespace quern

#endif  // QUERN_ASK_MANY_H_
