#include "http/connection_set.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace quern::admin {
namespace {

constexpr size_t kUncountedBytes = 4 << 10;  // of each connection

}  // namespace

ConnectionSet::Member::Member(ConnectionSet& set)
    : set_(set), list_(&set.waiting_), place_(list_->insert(list_->end(), this)) {}

ConnectionSet::Member::~Member() {
  SetBuffered(0);
  list_->erase(place_);
}

void ConnectionSet::Member::MoveTo(std::list<Member*>& list) {
  list.splice(list.end(), *std::exchange(list_, &list), place_);
}

void ConnectionSet::Member::SetWaiting(bool waits) {
  if (list_ != &set_.closed_) MoveTo(waits ? set_.waiting_ : set_.busy_);
}

void ConnectionSet::Member::SetBuffered(size_t bytes) {
  bytes -= std::min(bytes, kUncountedBytes);
  set_.buffered_ += bytes - std::exchange(buffered_, bytes);
}

bool ConnectionSet::MakeRoom() {
  if (size() < options_.connections_max) return true;
  if (waiting_.empty()) return false;
  Member& oldest = *waiting_.front();
  oldest.MoveTo(closed_);
  oldest.Close();
  return true;
}

bool ConnectionSet::HasRoomFor(size_t bytes) const {
  return (bytes <= kUncountedBytes ? buffered_ / 2 : buffered_) <= options_.buffered_bytes_max;
}

void ConnectionSet::Drain() {
  drains_ = true;
  std::vector<Member*> all(waiting_.begin(), waiting_.end());
  all.insert(all.end(), busy_.begin(), busy_.end());
  for (Member* member : all) member->Drain();
}

}  // namespace quern::admin
