// A Group is the live members that a filter selects, this one included, with a value of the
// program's own for each. It follows joins, failures and changes of metadata.
//
//   auto workers = gossip->MakeGroup<int>(quern::gossip::Tagged("worker"));
//   for (const quern::gossip::Member& worker : workers.Members()) {
//     workers.Update(worker.id, [](int& jobs) { ++jobs; });
//   }
//   auto sent = gossip->SendToMany(workers, "wake up");
//
// The values stay on this member. Each is made when its member enters the group, and destroyed when
// it drops out. The functions that make and update values must neither use the group nor wait.
//
// The group leaves out a member on which its filter throws. If the function that makes a member's
// value throws, Get() and Update() fail for that member. The function is called again when the
// member's metadata changes.
//
// Thread-safe, and never waits. Copies refer to the same group. It may outlive its Gossip.

#ifndef QUERN_GOSSIP_GROUP_H_
#define QUERN_GOSSIP_GROUP_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <iosfwd>
#include <memory>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "quern/gossip/filter.h"
#include "quern/gossip/member.h"
#include "quern/gossip/registration.h"

namespace quern::gossip {

enum class GroupChange : uint8_t {
  kAdded,
  kUpdated,  // its metadata has changed, and it stays in the group
  kRemoved,
};

// Prints "added", "updated" or "removed".
std::ostream& operator<<(std::ostream& out, GroupChange change);

class GroupTable;

// The part of a Group that does not depend on the type of its values.
class GroupBase {
 public:
  using MakeValue = std::function<std::shared_ptr<void>(const Member&)>;

  explicit GroupBase(std::shared_ptr<GroupTable> table) : table_(std::move(table)) {}

  std::vector<Member> Members() const;  // in the order of their ids
  bool Contains(const MemberId& id) const;
  size_t size() const;
  const Filter& filter() const;

  // Calls `callback` as a handler, with kAdded for each present member and then with each change.
  // The group may be ahead of the change that is reported.
  Registration OnChange(std::function<void(GroupChange, const Member&)> callback) const;

 protected:
  bool WithValue(const MemberId& id, const std::function<void(void*)>& use) const;
  void SetOnRemoval(std::function<void(const Member&, void*)> callback);

 private:
  std::shared_ptr<GroupTable> table_;
};

template <typename T = std::monostate>
class Group : public GroupBase {
 public:
  explicit Group(GroupBase base) : GroupBase(std::move(base)) {}

  // Returns a copy of a member's value, or nothing if it is not in the group.
  std::optional<T> Get(const MemberId& id) const {
    std::optional<T> copy;
    WithValue(id, [&](void* value) { copy = *static_cast<const T*>(value); });
    return copy;
  }

  // Changes a member's value under the group's lock. Returns false if it is not in the group.
  bool Update(const MemberId& id, const std::function<void(T&)>& update) {
    return WithValue(id, [&](void* value) { update(*static_cast<T*>(value)); });
  }

  // Sets the function that gets the last value of each member that drops out from now on. It is
  // called as a handler, and not after the Gossip has stopped.
  void OnRemoval(std::function<void(const Member&, T)> callback) {
    SetOnRemoval([callback = std::move(callback)](const Member& member, void* value) {
      callback(member, std::move(*static_cast<T*>(value)));
    });
  }
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_GROUP_H_
