#include "coordination/own_session.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "quern/cluster/process_id.h"

namespace quern::cluster {
namespace {

// A renewal that has failed is repeated after this part of the usual interval.
constexpr int kRetryPart = 8;

}  // namespace

OwnSession::OwnSession(SessionRecords& records, std::function<bool()> in_use,
                       std::function<void()> changed)
    : records_(records),
      process_(ToBytes(node_.process)),
      in_use_(std::move(in_use)),
      changed_(std::move(changed)) {}

void OwnSession::Use() {
  if (closing_ || std::exchange(renewing_, true)) return;
  opening_ = valid_until_ < TimeAfter(node_.clock.Now(), node_.lease.fence_at / 2);
  RenewAfter(Duration::zero());
}

void OwnSession::RenewAfter(Duration delay) {
  records_.After(delay, [this] { Renew(); });
  changed_();
}

void OwnSession::Renew() {
  if (closing_) return;
  if (!opening_ && !in_use_()) {
    renewing_ = false;
    return;
  }
  // The store may have forgotten grants, and its revisions may repeat.
  if (node_.plane.store_recreated()) {
    valid_until_ = Time::min();
    opening_ = false;
    return RenewAfter(node_.lease.renew_every);
  }
  StoredSession next{.revision = revision_};
  next.value.set_number(number_);
  next.value.set_lease_us(std::chrono::ceil<std::chrono::microseconds>(node_.lease.length).count());
  next.value.set_address(node_.network.identity().advertised_address);
  writing_ = true;
  records_.Write(process_, next, std::bind_front(&OwnSession::OnWritten, this, node_.clock.Now()));
}

void OwnSession::OnWritten(Time began, bool applied, const std::optional<StoredSession>& state) {
  writing_ = false;
  const bool has_news = state.has_value() && Learn(*state);
  if (closing_) return;
  if (!applied && has_news) return RenewAfter(Duration::zero());
  opening_ = false;
  if (!applied) return RenewAfter(node_.lease.renew_every / kRetryPart);
  valid_until_ = began + node_.lease.fence_at;
  RenewAfter(began + node_.lease.renew_every - node_.clock.Now());
}

// Returns true if the next write expects another revision. A record that seems deleted may be a stale read,
// so the session is given up for it only when its lease has ended anyway.
bool OwnSession::Learn(const StoredSession& state) {
  const bool is_deleted =
      state.revision == 0 && revision_ != 0 && node_.clock.Now() >= valid_until_;
  if (state.revision <= revision_ && !is_deleted) return false;
  revision_ = state.revision;
  if (is_deleted || state.value.ended()) {
    number_ = std::max(number_, state.value.number()) + 1;
    valid_until_ = Time::min();
  }
  return true;
}

bool OwnSession::Close() {
  closing_ = true;
  opening_ = false;
  valid_until_ = Time::min();
  changed_();
  if (writing_) return false;
  if (revision_ == 0 || std::exchange(end_was_tried_, true)) return true;
  StoredSession last{.revision = revision_};
  last.value.set_number(number_);
  last.value.set_ended(true);
  writing_ = true;
  records_.Write(process_, last, [this](bool, const auto&) { writing_ = false; });
  return false;
}

}  // namespace quern::cluster
