// A Counter that does not wait for its saves: the runtime holds its replies. Both store the same state.

#ifndef QUERN_TESTS_INTEGRATION_HELD_COUNTER_H_
#define QUERN_TESTS_INTEGRATION_HELD_COUNTER_H_

#include <algorithm>
#include <string>
#include <utility>

#include "counter.h"

namespace quern::faults {

struct HeldCounter : Grain<CounterApi> {
  explicit HeldCounter(std::string its_node) : node(std::move(its_node)) {}

  StatusOr<Answer> On(const Add& m) {
    ids->append(std::to_string(m.id) + " ");
    return ids.ReplyWhenSaved(On(Read{}));
  }
  Answer On(const Read&) { return {std::ranges::count(*ids, ' '), node, epoch().ToString()}; }
  std::string On(const Dump&) { return *ids; }

  const std::string node;
  State<std::string> ids{this};
};

}  // namespace quern::faults

#endif  // QUERN_TESTS_INTEGRATION_HELD_COUNTER_H_
