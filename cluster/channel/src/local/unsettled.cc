#include "local/unsettled.h"

#include <pthread.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "local/channel_core.h"
#include "quern/runtime/check.h"
#include "quern/runtime/internal/runtime_waits.h"

namespace quern::channel {
namespace {

// Removes the chosen values, and reports `verdict` for them unless it is null.
template <typename Chosen>
void SettleIf(ReceiveEnd& end, const Status* verdict, Aftermath& after, Chosen chosen) {
  size_t references = 0;
  std::erase_if(end.unsettled.values, [&](const Unsettled::Value& value) {
    if (!chosen(value)) return false;
    if (verdict != nullptr) end.inbox.Report(value.ticket, *verdict, after);
    if (value.holds_end) ++references;
    return true;
  });
  for (; references > 0; --references) end.core->DropReference(end, after);
}

}  // namespace

class Taker : public internal::HandlerLocal {
 public:
  // Returns that of the running handler, or else that of the thread.
  static Taker& OfCaller();

  Taker() = default;
  Taker(const Taker&) = delete;
  Taker& operator=(const Taker&) = delete;
  ~Taker() override {
    for (const std::weak_ptr<ReceiveEnd>& known : ends_) {
      if (const std::shared_ptr<ReceiveEnd> end = known.lock()) Leave(*end);
    }
  }

  bool Knows(const ReceiveEnd& end) const {
    const std::weak_ptr<const ReceiveEnd> wanted = end.weak_from_this();
    return std::ranges::any_of(ends_, [&](const std::weak_ptr<ReceiveEnd>& known) {
      return !known.owner_before(wanted) && !wanted.owner_before(known);
    });
  }
  void Meet(ReceiveEnd& end) {
    if (Knows(end)) return;
    std::erase_if(ends_, [](const std::weak_ptr<ReceiveEnd>& known) { return known.expired(); });
    ends_.push_back(end.weak_from_this());
  }

  bool Owns(const Unsettled::Value& value, const HandleState& handle) const {
    return value.handle == handle.id &&
           (value.taker == this || value.taker == nullptr || handle.has_moved);
  }

 private:
  void Leave(ReceiveEnd& end) const {
    Locked locked(*end.core);
    SettleIf(end, &failure, locked, [&](const Unsettled::Value& value) {
      return value.taker == this && (!failure.ok() || value.holds_end);
    });
    for (Unsettled::Value& value : end.unsettled.values) {
      if (value.taker == this) value.taker = nullptr;
    }
  }

  std::vector<std::weak_ptr<ReceiveEnd>> ends_;  // from which it has received
};

// A thread_local would be destroyed before the static objects, whose destructors may still call Ack().
Taker& Taker::OfCaller() {
  if (std::unique_ptr<internal::HandlerLocal>* const place = LocalOfHandler()) {
    if (*place == nullptr) *place = std::make_unique<Taker>();
    return static_cast<Taker&>(**place);
  }
  static const pthread_key_t key = [] {
    pthread_key_t created;
    const int error =
        pthread_key_create(&created, [](void* taker) { delete static_cast<Taker*>(taker); });
    QUERN_CHECK(error == 0);
    return created;
  }();
  if (pthread_getspecific(key) == nullptr) pthread_setspecific(key, new Taker);
  return *static_cast<Taker*>(pthread_getspecific(key));
}

void NoteTaken(ReceiveEnd& end, HandleState& handle, uint64_t ticket) {
  Taker& taker = Taker::OfCaller();
  taker.Meet(end);
  const Locked locked(*end.core);
  if (handle.id == 0) handle.id = ++end.unsettled.last_handle;
  handle.has_moved = false;
  end.unsettled.values.push_back({ticket, handle.id, &taker});
}

void SettleBeforeReceive(ReceiveEnd& end, const HandleState& handle, Aftermath& after) {
  if (end.unsettled.values.empty()) return;
  const Status done;
  const Taker& taker = Taker::OfCaller();
  SettleIf(end, &done, after, [&](const auto& value) { return taker.Owns(value, handle); });
}

void Settle(ReceiveEnd& end, const HandleState& handle, const Status& verdict, Aftermath& after) {
  if (!HasUnsettled(end, handle)) return;
  const Taker& taker = Taker::OfCaller();
  const bool was_handed_one = !taker.Knows(end);
  bool is_first = true;
  SettleIf(end, &verdict, after, [&](const Unsettled::Value& value) {
    if (!was_handed_one) return taker.Owns(value, handle);
    return value.handle == handle.id && std::exchange(is_first, false);
  });
}

void SettleAtClose(ReceiveEnd& end, const HandleState& handle, const Status& reason,
                   Aftermath& after) {
  if (!reason.ok()) return Abandon(end, handle, &reason, after);
  SettleBeforeReceive(end, handle, after);
  for (Unsettled::Value& value : end.unsettled.values) {
    if (value.handle != handle.id) continue;
    value.holds_end = true;
    ++end.handles;
  }
}

void Abandon(ReceiveEnd& end, const HandleState& handle, const Status* why, Aftermath& after) {
  SettleIf(end, why, after, [&](const auto& value) { return value.handle == handle.id; });
}

bool HasUnsettled(const ReceiveEnd& end, const HandleState& handle) {
  return std::ranges::count(end.unsettled.values, handle.id, &Unsettled::Value::handle) > 0;
}

uint64_t ForgetUnsettled(ReceiveEnd& end, const HandleState& handle) {
  std::vector<Unsettled::Value>& values = end.unsettled.values;
  const auto found = std::ranges::find(values, handle.id, &Unsettled::Value::handle);
  if (found == values.end() || found->holds_end) return 0;
  const uint64_t ticket = found->ticket;
  values.erase(found);
  return ticket;
}

}  // namespace quern::channel
