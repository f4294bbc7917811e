#include "coordination/own_session.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "quern/cluster/process_id.h"

namespace quern::cluster {

OwnSession::OwnSession(SessionRecords& records, std::function<bool()> in_use,
                       std::function<void()> changed)
    : records_(records),
      process_(ToBytes(node_.process)),
      in_use_(std::move(in_use)),
      changed_(std::move(changed)) {}

void OwnSession::Use() {
  if (renewal_.closed() || std::exchange(renewing_, true)) return;
  opening_ = renewal_.runs_low();
  RenewAfter(Duration::zero());
}

void OwnSession::RenewAfter(Duration delay) {
  renewal_.RenewAfter(delay);
  changed_();
}

void OwnSession::Renew() {
  if (renewal_.closed()) return;
  if (!opening_ && !in_use_()) {
    renewing_ = false;
    return;
  }
  // The store may have forgotten grants, and its revisions may repeat.
  if (node_.plane.store_recreated()) {
    renewal_.Expire();
    opening_ = false;
    return RenewAfter(node_.lease.renew_every);
  }
  StoredSession next{.revision = revision_};
  next.value.set_number(number_);
  next.value.set_lease_us(std::chrono::ceil<std::chrono::microseconds>(node_.lease.length).count());
  next.value.set_address(node_.network.identity().advertised_address);
  renewal_.BeginWrite();
  records_.Write(process_, next, std::bind_front(&OwnSession::OnWritten, this));
}

void OwnSession::OnWritten(bool applied, const std::optional<StoredSession>& state) {
  const bool has_news = state.has_value() && Learn(*state);
  const bool was_outdated = !applied && has_news;
  renewal_.EndWrite(applied, /*again_at_once=*/was_outdated);
  if (renewal_.closed()) return;
  if (!was_outdated) opening_ = false;
  changed_();
}

// Returns true if the next write expects another revision. A record that seems deleted may be a stale read,
// so the session is given up for it only when its lease has ended anyway.
bool OwnSession::Learn(const StoredSession& state) {
  const bool is_deleted =
      state.revision == 0 && revision_ != 0 && node_.clock.Now() >= renewal_.valid_until();
  if (state.revision <= revision_ && !is_deleted) return false;
  revision_ = state.revision;
  if (is_deleted || state.value.ended()) {
    number_ = std::max(number_, state.value.number()) + 1;
    renewal_.Expire();
  }
  return true;
}

bool OwnSession::Close() {
  renewal_.Close();
  opening_ = false;
  changed_();
  if (renewal_.writing()) return false;
  if (revision_ == 0 || std::exchange(end_was_tried_, true)) return true;
  StoredSession last{.revision = revision_};
  last.value.set_number(number_);
  last.value.set_ended(true);
  renewal_.BeginWrite();
  records_.Write(process_, last, [this](bool applied, const auto&) {
    renewal_.EndWrite(applied, /*again_at_once=*/false);
  });
  return false;
}

}  // namespace quern::cluster
