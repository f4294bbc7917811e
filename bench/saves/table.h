// Reports the runs from which saves_rows.py makes the table. For one thread.

#ifndef QUERN_BENCH_SAVES_TABLE_H_
#define QUERN_BENCH_SAVES_TABLE_H_

#include <cstdlib>
#include <functional>
#include <iostream>
#include <string>
#include <utility>

#include "load.h"

namespace quern::bench {

template <typename T>
T OrExit(StatusOr<T> result) {
  if (result.ok()) return *std::move(result);
  std::cerr << "bench saves: " << result.status().message() << "\n";
  std::exit(1);
}

struct Table {
  // Repeats `run`, and prints each result. A row without `nodes` is that of a bare store, which has only a rate.
  void Measure(const std::string& store, size_t nodes, const std::string& load,
               const std::function<SaveResult()>& run) const;

  int runs = 5;
  std::string folder;  // for the stores
};

}  // namespace quern::bench

#endif  // QUERN_BENCH_SAVES_TABLE_H_
