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

// Only a store of the program's own refuses the record for good.
bool MayTakeLayoutsLater(const Status& error) {
  return absl::IsUnavailable(error) || absl::IsDeadlineExceeded(error) || absl::IsDataLoss(error) ||
         absl::IsResourceExhausted(error);
}

}  // namespace

FirstLayouts::FirstLayouts(bool may_be_unchecked, Logger& logger)
    : may_be_unchecked_(may_be_unchecked), logger_(logger), is_awaited_(MessageType::HasAny()) {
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
  if (stored.ok()) MessageType::CompareWith(stored->messages);
  const bool is_refused = !stored.ok() && !MayTakeLayoutsLater(stored.status());
  if (stored.ok() || (is_refused && may_be_unchecked_)) return EndWait();
  if (is_refused && !absl::IsCancelled(stored.status()) && !std::exchange(has_logged_, true)) {
    logger_.Log(LogLevel::kError,
                "the state store refuses the description of the messages, so those that were "
                "stored without the names of their fields wait: let it take records of the kind "
                "quern.store, or set QUERN_ALLOW_UNAUDITED_STORE=yes",
                {{"why", stored.status()}});
  }
  alarm_.Set(kFirstLayoutsRetry, [this, place] { Try(place); }).IgnoreError();
}

void FirstLayouts::EndWait() {
  if (std::exchange(is_awaited_, false)) MessageType::CountAwaited(-1);
}

}  // namespace quern::internal
