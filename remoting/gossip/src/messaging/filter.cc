#include "quern/gossip/filter.h"

#include <set>

namespace quern::gossip {

Filter Tagged(std::string tag) {
  return [tag = std::move(tag)](const Member& member) { return member.HasTag(tag); };
}

Filter Named(std::string name) {
  return [name = std::move(name)](const Member& member) { return member.name == name; };
}

Filter InState(MemberState state) {
  return [state](const Member& member) { return member.state == state; };
}

Filter Where::Test(std::function<bool(const MetadataValue&)> test) const {
  return [key = key_, test = std::move(test)](const Member& member) {
    const MetadataValue* value = member.metadata.Find(key);
    return value != nullptr && test(*value);
  };
}

Filter Where::Exists() const {
  return Test([](const MetadataValue&) { return true; });
}

Filter Where::OneOf(const std::vector<MetadataValue>& values) const {
  std::set<std::string> texts;
  for (const MetadataValue& value : values) texts.insert(value.AsText());
  return Test([texts](const MetadataValue& value) { return texts.contains(value.AsText()); });
}

Filter Where::Contains(std::string part) const {
  return Test([part = std::move(part)](const MetadataValue& value) {
    return value.AsText().find(part) != std::string::npos;
  });
}

Filter Where::AtLeast(double bound) const {
  return Test([bound](const MetadataValue& value) { return value.AsDouble() >= bound; });
}

Filter Where::Below(double bound) const {
  return Test([bound](const MetadataValue& value) { return value.AsDouble() < bound; });
}

}  // namespace quern::gossip
