// A Seat is the place of a caller: the process from which it sends, and how far it has come.

#ifndef QUERN_TESTS_STORM_SEAT_H_
#define QUERN_TESTS_STORM_SEAT_H_

#include <atomic>
#include <cstddef>

#include "route.h"

namespace quern::storm {

struct Seat {
  const Process* process = nullptr;
  std::atomic<int> turn = 0;  // only the actor of the present turn sends
  size_t next = 0;            // of its pieces
};

// Spawns the actor that sends the pieces of the ledger's caller `index` when they are due.
void StartCaller(Stage& stage, const Routes& routes, size_t index, Seat& seat);

}  // namespace quern::storm

#endif  // QUERN_TESTS_STORM_SEAT_H_
