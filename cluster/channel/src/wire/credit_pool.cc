#include "wire/credit_pool.h"

#include <algorithm>
#include <functional>

#include "quern/channel/wire_limits.h"
#include "quern/runtime/check.h"

namespace quern::channel {
namespace {

size_t Lack(size_t wanted, size_t present) { return wanted - std::min(wanted, present); }

Credit ShareOf(const Credit& room, size_t accounts) {
  return {std::clamp<size_t>(room.slots / accounts, 1, limits::kCreditSlotsMax),
          std::min(room.bytes / accounts, limits::kCreditBytesMax)};
}

Credit TotalCredit(const std::vector<CreditAccount*>& accounts) {
  Credit total;
  for (const CreditAccount* account : accounts) {
    total = {total.slots + account->credit.slots, total.bytes + account->credit.bytes};
  }
  return total;
}

}  // namespace

void Credit::Spend(size_t spent_slots, size_t spent_bytes) {
  slots = Lack(slots, spent_slots);
  bytes = Lack(bytes, spent_bytes);
}

void CreditPool::Remove(CreditAccount* account) {
  std::erase(turns_, account);
  account->credit = {};
}

void CreditPool::Share(const Credit& room, Time now) {
  if (turns_.empty()) return;
  room_ = room;
  idle_.clear();
  for (CreditAccount* account : turns_) {
    if (account->CanSend() && now - account->used_at >= limits::kCreditLease) account->demand = {};
    if (!account->CanSend()) account->credit = {};
    if (account->demand.values == 0) idle_.push_back(account);
    if (room.bytes > 0) room_.bytes = std::max(room_.bytes, account->demand.first_bytes);
  }
  assigned_ = TotalCredit(turns_);
  std::ranges::sort(idle_, std::greater<>(), &CreditAccount::used_at);

  RevokeExcess();
  if (ServeDemand(room, now)) ServeIdle(room);
  QUERN_DCHECK(assigned_ == TotalCredit(turns_));
  QUERN_DCHECK(assigned_.slots <= room_.slots && assigned_.bytes <= room_.bytes);
}

void CreditPool::ServeIdle(const Credit& room) {
  const Credit share = ShareOf(room, turns_.size());
  for (CreditAccount* account : idle_) Grant(*account, share);

  // A sender with other receivers never asks, so it would skip this one for as long as it has none.
  const auto has_none = [](const CreditAccount* account) {
    return account->credit.slots == 0 || account->credit.bytes == 0;
  };
  if (room.slots < turns_.size() || std::ranges::none_of(idle_, has_none)) return;
  for (CreditAccount* account : idle_) {
    const Credit excess{Lack(account->credit.slots, share.slots),
                        Lack(account->credit.bytes, share.bytes)};
    account->credit.Spend(excess.slots, excess.bytes);
    assigned_.Spend(excess.slots, excess.bytes);
  }
  for (CreditAccount* account : idle_) Grant(*account, share);
}

// The room shrinks if values come from elsewhere, or if a receiver of a rendezvous stops waiting.
void CreditPool::RevokeExcess() {
  const auto trim = [&](CreditAccount* account) {
    const size_t slots = std::min(account->credit.slots, Lack(assigned_.slots, room_.slots));
    const size_t bytes = std::min(account->credit.bytes, Lack(assigned_.bytes, room_.bytes));
    account->credit.Spend(slots, bytes);
    assigned_.Spend(slots, bytes);
  };
  std::for_each(idle_.rbegin(), idle_.rend(), trim);
  std::for_each(turns_.rbegin(), turns_.rend(), trim);
}

void CreditPool::Reclaim(const Credit& needed, Time used_before) {
  while (!idle_.empty() && idle_.back()->used_at <= used_before) {
    const Credit free = Unassigned();
    if (free.slots >= needed.slots && free.bytes >= needed.bytes) return;
    assigned_.Spend(idle_.back()->credit.slots, idle_.back()->credit.bytes);
    idle_.back()->credit = {};
    idle_.pop_back();
  }
}

bool CreditPool::ServeDemand(const Credit& room, Time now) {
  const size_t waiting = turns_.size() - idle_.size();
  if (waiting == 0) return true;
  const Credit least = ShareOf(room, turns_.size());
  const Credit most = ShareOf(room, waiting);

  // Accounts that cannot send come first, in their order. A large value is not overtaken.
  auto next = turns_.begin();
  for (; next != turns_.end(); ++next) {
    CreditAccount& account = **next;
    if (account.demand.values == 0 || account.CanSend()) continue;
    const Credit needed{Lack(1, account.credit.slots),
                        Lack(account.demand.first_bytes, account.credit.bytes)};
    Reclaim(needed, kNever);
    const Credit free = Unassigned();
    if (free.slots < needed.slots || free.bytes < needed.bytes) break;
    Grant(account, {1, account.demand.first_bytes});
    account.used_at = now;
  }
  if (next != turns_.end()) {
    std::rotate(turns_.begin(), next, turns_.end());
    return false;
  }

  for (CreditAccount* account : turns_) {
    if (account->demand.values == 0) continue;
    const Credit target{std::clamp(account->demand.values, least.slots, most.slots), most.bytes};
    Reclaim({Lack(target.slots, account->credit.slots), Lack(target.bytes, account->credit.bytes)},
            now - limits::kCreditIdle);
    Grant(*account, target);
  }
  std::rotate(turns_.begin(), turns_.begin() + 1, turns_.end());
  return true;
}

void CreditPool::Grant(CreditAccount& account, const Credit& target) {
  const Credit free = Unassigned();
  const size_t slots = std::min(Lack(target.slots, account.credit.slots), free.slots);
  if (account.credit.slots + slots == 0) return;
  const size_t bytes = std::min(Lack(target.bytes, account.credit.bytes), free.bytes);
  account.credit = {account.credit.slots + slots, account.credit.bytes + bytes};
  assigned_ = {assigned_.slots + slots, assigned_.bytes + bytes};
}

Credit CreditPool::Unassigned() const {
  return {Lack(room_.slots, assigned_.slots), Lack(room_.bytes, assigned_.bytes)};
}

}  // namespace quern::channel
