#include "group/group_table.h"

#include <ostream>
#include <set>

#include "messaging/callback_gate.h"

namespace quern::gossip {

std::ostream& operator<<(std::ostream& out, GroupChange change) {
  if (change == GroupChange::kAdded) return out << "added";
  return out << (change == GroupChange::kUpdated ? "updated" : "removed");
}

Selection::Changes Selection::Apply(const QueuedEvent& event) {
  Changes changes;
  if (event.kind != Event::kSnapshot) {
    Consider(event.member, changes);
    return changes;
  }
  std::set<MemberId> live;
  for (const SharedMember& member : event.members) live.insert(member->id);
  std::erase_if(members_, [&](const auto& entry) {
    if (live.contains(entry.first)) return false;
    changes.emplace_back(GroupChange::kRemoved, entry.second);
    return true;
  });
  for (const SharedMember& member : event.members) Consider(member, changes);
  return changes;
}

void Selection::Consider(const SharedMember& member, Changes& changes) {
  if (!member->live() || !Matches(*member)) {
    if (members_.erase(member->id) > 0) changes.emplace_back(GroupChange::kRemoved, member);
    return;
  }
  const SharedMember before = std::exchange(members_[member->id], member);
  if (before == nullptr) {
    changes.emplace_back(GroupChange::kAdded, member);
  } else if (before->metadata != member->metadata) {
    changes.emplace_back(GroupChange::kUpdated, member);
  }
}

bool Selection::Matches(const Member& member) const {
  bool matches = false;
  bridge_.Guard([&] { matches = filter_.Matches(member); }).IgnoreError();
  return matches;
}

GroupTable::GroupTable(std::shared_ptr<Bridge> bridge, std::shared_ptr<Roster> roster,
                       Filter filter, GroupBase::MakeValue make)
    : bridge_(std::move(bridge)),
      roster_(std::move(roster)),
      filter_(std::move(filter)),
      make_(std::move(make)),
      events_(roster_->Subscribe()),
      selection_(filter_, *bridge_) {
  const auto gate = std::make_shared<CallbackGate>(bridge_, [this] {
    const absl::MutexLock lock(&mutex_);
    CatchUp();
    return false;
  });
  follower_ = Registration(gate);
  events_->WhenReadable(gate->Trigger());
}

void GroupTable::CatchUp() {
  while (const std::optional<QueuedEvent> event = events_->Pop()) {
    for (const auto& change : selection_.Apply(*event)) {
      const Member& member = *change.second;
      if (change.first == GroupChange::kRemoved) {
        Remove(change.second);
        continue;
      }
      // It stays null if the function throws, as on metadata that has yet to come.
      std::shared_ptr<void>& value = values_[member.id];
      if (value == nullptr) bridge_->Guard([&] { value = make_(member); }).IgnoreError();
    }
  }
  if (roster_->live() > 0) return;
  selection_.Apply({Event::kSnapshot, nullptr, {}, false});  // the member has stopped
  values_.clear();
}

void GroupTable::Remove(const SharedMember& member) {
  const auto entry = values_.extract(member->id);
  if (entry.empty() || entry.mapped() == nullptr || !on_removal_) return;
  bridge_->handlers().Post(
      [bridge = bridge_.get(), callback = on_removal_, member, value = entry.mapped()] {
        bridge->Guard([&] { callback(*member, value.get()); }).IgnoreError();
      });
}

void GroupBase::SetOnRemoval(std::function<void(const Member&, void*)> callback) {
  const absl::MutexLock lock(&table_->mutex_);
  table_->CatchUp();
  table_->on_removal_ = std::move(callback);
}

std::vector<Member> GroupBase::Members() const {
  const absl::MutexLock lock(&table_->mutex_);
  table_->CatchUp();
  std::vector<Member> members;
  for (const auto& [id, member] : table_->selection_.members()) members.push_back(*member);
  return members;
}

bool GroupBase::Contains(const MemberId& id) const {
  const absl::MutexLock lock(&table_->mutex_);
  table_->CatchUp();
  return table_->values_.contains(id);
}

size_t GroupBase::size() const {
  const absl::MutexLock lock(&table_->mutex_);
  table_->CatchUp();
  return table_->values_.size();
}

const Filter& GroupBase::filter() const { return table_->filter_; }

bool GroupBase::WithValue(const MemberId& id, const std::function<void(void*)>& use) const {
  const absl::MutexLock lock(&table_->mutex_);
  table_->CatchUp();
  const auto found = table_->values_.find(id);
  if (found == table_->values_.end() || found->second == nullptr) return false;
  use(found->second.get());
  return true;
}

Registration GroupBase::OnChange(std::function<void(GroupChange, const Member&)> callback) const {
  // One step makes one call, so that the callback can cancel its registration at any point.
  const std::shared_ptr<EventQueue> events = table_->roster_->Subscribe();
  const auto gate = std::make_shared<CallbackGate>(
      table_->bridge_,
      [events, callback = std::move(callback), selection = Selection(filter(), *table_->bridge_),
       changes = Selection::Changes(), next = size_t{0}]() mutable {
        if (next < changes.size()) {
          const auto& [change, member] = changes[next++];
          callback(change, *member);
          return true;
        }
        const std::optional<QueuedEvent> event = events->Pop();
        changes = event.has_value() ? selection.Apply(*event) : Selection::Changes();
        next = 0;
        return event.has_value();
      });
  events->WhenReadable(gate->Trigger());
  return Registration(gate);
}

}  // namespace quern::gossip
