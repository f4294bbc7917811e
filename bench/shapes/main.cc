// Ordinary shapes of messaging, over many receivers. Each warms up by itself.

#include "quern/bench/other_process.h"
#include "shapes.h"

int main(int argc, char** argv) {
  namespace bench = quern::bench;
  namespace shapes = quern::bench::shapes;
  if (const auto arguments = bench::ArgumentsOfOtherProcess(argc, argv)) {
    shapes::ServeReceivers(*arguments);
  }
  return bench::RunProgram(argc, argv, "quern",
                           {{"topic", 2'000'000, &shapes::Topic, false},
                            {"events", 2'000'000, &shapes::Events, false},
                            {"payloads", 1'000'000, &shapes::Payloads, false},
                            {"restarts", 100'000, &shapes::Restarts, false},
                            {"children", 500'000, &shapes::Children, false},
                            {"timers", 500'000, &shapes::Timers, false},
                            {"nested-asks", 500'000, &shapes::NestedAsks, false},
                            {"remote-actor-tells", 500'000, &shapes::RemoteActorTells, false},
                            {"remote-grain-tells", 500'000, &shapes::RemoteGrainTells, false},
                            {"remote-key-tells", 500'000, &shapes::RemoteKeyTells, false},
                            {"remote-asks", 100'000, &shapes::RemoteAsks, false},
                            {"remote-first-asks", 50'000, &shapes::RemoteFirstAsks, false},
                            {"remote-nested-asks", 50'000, &shapes::RemoteNestedAsks, false}});
}
