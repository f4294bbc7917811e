// A Filter selects members: for a list, a group, or the recipients of a message. Any function of a
// Member is one, and filters combine with &&, || and !.
//
//   using quern::gossip::Tagged, quern::gossip::Where;
//   auto idle = Tagged("worker") && Where("zone").OneOf({"a", "b"}) && Where("load").Below(0.5);
//   std::vector<quern::gossip::Member> candidates = gossip->Members(idle);
//
// Plain values. The function of a filter may run on any thread, and must not wait.

#ifndef QUERN_GOSSIP_FILTER_H_
#define QUERN_GOSSIP_FILTER_H_

#include <concepts>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "quern/gossip/member.h"

namespace quern::gossip {

class Filter {
 public:
  Filter() = default;  // selects every member
  template <std::predicate<const Member&> F>
  Filter(F test) : test_(std::move(test)) {}

  bool Matches(const Member& member) const { return !test_ || test_(member); }

  friend Filter operator&&(const Filter& a, const Filter& b) {
    return [a, b](const Member& member) { return a.Matches(member) && b.Matches(member); };
  }
  friend Filter operator||(const Filter& a, const Filter& b) {
    return [a, b](const Member& member) { return a.Matches(member) || b.Matches(member); };
  }
  friend Filter operator!(const Filter& a) {
    return [a](const Member& member) { return !a.Matches(member); };
  }

 private:
  std::function<bool(const Member&)> test_;
};

Filter Tagged(std::string tag);
Filter Named(std::string name);
Filter InState(MemberState state);

// Makes filters on one key of the metadata. None of them selects a member that lacks the key.
class Where {
 public:
  explicit Where(std::string key) : key_(std::move(key)) {}

  Filter Exists() const;

  // These compare as text, so 7 equals "7".
  Filter Equals(const MetadataValue& value) const { return OneOf({value}); }
  Filter OneOf(const std::vector<MetadataValue>& values) const;
  Filter Contains(std::string part) const;

  // These compare with MetadataValue::AsDouble().
  Filter AtLeast(double bound) const;
  Filter Below(double bound) const;

 private:
  Filter Test(std::function<bool(const MetadataValue&)> test) const;

  std::string key_;
};

}  // namespace quern::gossip

#endif  // QUERN_GOSSIP_FILTER_H_
