// Runs the examples of one chapter of the guide (docs/guide): `tour talking`.

#include "tour.h"

#include <iostream>
#include <map>

void Heading(std::string_view name) { std::cout << "== " << name << "\n"; }

void Show(std::string_view name, void (*example)(quern::System&)) {
  Heading(name);
  quern::System system("shop");
  example(system);
}

quern::Ref<StockApi> SpawnStock(quern::System& system, int tea) {
  auto stock = system.Spawn<Stock>("stock").value();
  stock.Tell(Deliver{"tea", tea});
  return stock;
}

int main(int argc, char** argv) {
  const std::map<std::string_view, void (*)()> chapters = {
      {"talking", Talking},
      {"many", Many},
      {"timers", Timers},
      {"overload", Overload},
      {"handlers", Handlers},
      {"deadlock", Deadlock},
      {"endless-retry", EndlessRetry},
      {"stack-overflow", StackOverflow},
      {"supervision", Supervision},
      {"grains", Grains},
      {"cluster", Cluster},
      {"membership", Membership},
      {"operation", Operation},
      {"logging", Logging},
  };
  const auto chapter = chapters.find(argc == 2 ? argv[1] : "");
  if (chapter == chapters.end()) {
    std::cerr << "usage: tour CHAPTER\nchapters:";
    for (const auto& [name, run] : chapters) std::cerr << " " << name;
    std::cerr << "\n";
    return 2;
  }
  std::cout << std::unitbuf << std::boolalpha;
  chapter->second();
}
