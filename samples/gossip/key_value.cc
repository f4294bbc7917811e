// A replicated map: a member that joins late fetches it, and then sees each write.

#include <quern/gossip/gossip.h>

#include <future>
#include <iostream>

using quern::gossip::Gossip;

int main() {
  auto first = Gossip::Start().value();
  auto settings = first->OpenMap("settings").value();
  if (!settings.Set("color", "blue").ok() || !settings.Set("size", "large").ok()) return 1;

  auto second = Gossip::Start().value();
  auto copy = second->OpenMap("settings").value();
  if (!second->Join({first->address()}).ok() || !copy.Sync().ok()) return 1;
  for (const std::string& key : copy.Keys()) std::cout << key << " = " << *copy.Get(key) << "\n";

  std::promise<std::string> erased;
  const auto watching = settings.OnChange([&](const std::string& key, const auto& value) {
    if (!value.ok()) erased.set_value(key);
  });
  if (!copy.Erase("color").ok()) return 1;
  std::cout << erased.get_future().get() << " is erased\n";
}
