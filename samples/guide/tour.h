// The chapters of the program `tour`, which runs the examples of the guide (docs/guide).

#ifndef QUERN_SAMPLES_GUIDE_TOUR_H_
#define QUERN_SAMPLES_GUIDE_TOUR_H_

#include <quern/quern.h>

#include <string_view>

#include "shop.h"

// Prints the heading by which a page finds the output that follows.
void Heading(std::string_view name);

// Prints the heading, and runs an example on a System of its own.
void Show(std::string_view name, void (*example)(quern::System&));

// Spawns "/stock" with this much tea.
quern::Ref<StockApi> SpawnStock(quern::System& system, int tea);

// Returns when the actor is suspended. Examples use it to play an actor that is busy, so that their
// output does not depend on the speed of threads.
template <typename Api>
void Pause(quern::System& system, const quern::Ref<Api>& actor) {
  actor.Suspend().IgnoreError();
  system.WaitUntilQuiet();
}

void Talking();
void Many();
void Timers();
void Overload();
void Handlers();
void Supervision();
void Grains();
void Cluster();
void Membership();
void Operation();
void Logging();

// These mistakes leave a process that cannot continue, so each ends its process.
void Deadlock();
void EndlessRetry();
void StackOverflow();

#endif  // QUERN_SAMPLES_GUIDE_TOUR_H_
