#include "server/connection_set.h"

#include <utility>
#include <vector>

namespace quern::http {

ConnectionSet::Member::Member(ConnectionSet& set)
    : set_(set), list_(&set.waiting_), place_(list_->insert(list_->end(), this)) {
  ++*set_.open_;
}

ConnectionSet::Member::~Member() {
  if (list_ != &set_.closed_) --*set_.open_;
  list_->erase(place_);
}

void ConnectionSet::Member::MoveTo(std::list<Member*>& list) {
  list.splice(list.end(), *std::exchange(list_, &list), place_);
}

void ConnectionSet::Member::SetWaiting(bool waits) {
  if (list_ != &set_.closed_) MoveTo(waits ? set_.waiting_ : set_.busy_);
}

bool ConnectionSet::MakeRoom() {
  if (*open_ < options_.connections_max) return true;
  if (waiting_.empty()) return false;
  Member& oldest = *waiting_.front();
  oldest.MoveTo(closed_);
  --*open_;
  oldest.Close();
  return true;
}

void ConnectionSet::Drain() {
  drains_ = true;
  std::vector<Member*> all(waiting_.begin(), waiting_.end());
  all.insert(all.end(), busy_.begin(), busy_.end());
  for (Member* member : all) member->Drain();
}

}  // namespace quern::http
