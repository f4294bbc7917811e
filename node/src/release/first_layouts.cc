#include "release/first_layouts.h"

#include <chrono>
#include <utility>
#include <vector>

#include "quern/cluster/internal/blocking_calls.h"
#include "quern/runtime/internal/kind_tables.h"
#include "quern/runtime/internal/message_type.h"
#include "quern/runtime/internal/system_access.h"

namespace quern::internal {
namespace {

constexpr Duration kFirstLayoutsTimeout = std::chrono::seconds(2);
constexpr Duration kFirstLayoutsRetry = std::chrono::seconds(1);

// Only a store of the program's own refuses the record for good, and then it serves without descriptions.
bool MayTakeLayoutsLater(const Status& error) {
  return absl::IsUnavailable(error) || absl::IsDeadlineExceeded(error) || absl::IsDataLoss(error) ||
         absl::IsResourceExhausted(error);
}

}  // namespace

FirstLayouts::FirstLayouts() : is_awaited_(MessageType::HasAny()) {
  if (is_awaited_) MessageType::CountAwaited(1);
}

FirstLayouts::~FirstLayouts() {
  alarm_.Close();
  EndWait();
}

// With datacenters, the only tables may be those of the global store, and queues belong to a datacenter.
void FirstLayouts::Enter(System& system, bool has_datacenters) {
  if (!is_awaited_) return;
  StateStore& store = StateStoreOf(system);
  const std::vector<KindTables*> tables = KindTables::Of(store);
  const bool has_own_tables = tables.size() > (has_datacenters ? 1U : 0U);
  Try(has_own_tables ? tables.front()->descriptions() : DescriptionPlace{.store = &store});
}

void FirstLayouts::Try(const DescriptionPlace& place) {
  const auto add = [](KindDescription& stored) { MessageType::AddFirstLayouts(stored.messages); };
  const auto stored = BlockFor<KindDescription>(kFirstLayoutsTimeout, [&](auto done) {
    place.Change(kMessagesKind, add, kFirstLayoutsTimeout, done);
  });
  if (MayTakeLayoutsLater(stored.status()))
    return alarm_.Set(kFirstLayoutsRetry, [this, place] { Try(place); }).IgnoreError();
  if (stored.ok()) MessageType::CompareWith(stored->messages);
  EndWait();
}

void FirstLayouts::EndWait() {
  if (std::exchange(is_awaited_, false)) MessageType::CountAwaited(-1);
}

}  // namespace quern::internal
