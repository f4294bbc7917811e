// A FlowTable counts the messages of each flow that are under way. Used by one thread at a time.
//
// The last few counts are not in the table yet. Counts of one flow add up without a look-up, and the place of a new flow
// is loaded while the next messages are counted.

#ifndef QUERN_REMOTING_SRC_FLOW_FLOW_TABLE_H_
#define QUERN_REMOTING_SRC_FLOW_FLOW_TABLE_H_

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

#include "quern/runtime/internal/flat_table.h"

namespace quern::remoting {

struct FlowUsage {
  void Add(const FlowUsage& more) {
    messages += more.messages;
    bytes += more.bytes;
  }

  uint64_t messages = 0;
  uint64_t bytes = 0;
};

// `Usage` is a FlowUsage, or derives from it and has an Add() of its own.
template <typename Usage>
class FlowTable {
 public:
  // `flow` is not 0.
  void Count(uint64_t flow, const Usage& more) {
    if (recent_[last_].flow != flow) BeginCount(flow);
    recent_[last_].usage.Add(more);
    recent_total_.Add(more);
  }

  // Returns at least the usage of each flow, without a look-up.
  FlowUsage AtMost() const {
    return {heaviest_.messages + recent_total_.messages, heaviest_.bytes + recent_total_.bytes};
  }

  // Returns null if there is none. The result is valid until the next call. It may be lowered, but not raised.
  Usage* Find(uint64_t flow) {
    Settle();
    return values_.Find(flow);
  }
  void Prefetch(uint64_t flow) const { values_.Prefetch(flow); }

  // Takes a result of Find().
  void Erase(const Usage* usage) {
    values_.Erase(usage);
    if (values_.empty()) heaviest_ = {};
  }
  void Clear() { *this = {}; }

  void ForEach(const auto& visit) {
    Settle();
    values_.ForEach(visit);
  }
  bool empty() const { return values_.empty() && recent_total_.messages == 0; }

 private:
  static constexpr size_t kRecent = 4;

  struct Recent {
    uint64_t flow = 0;  // 0: none
    Usage usage{};
  };

  [[gnu::noinline, gnu::flatten]] void BeginCount(uint64_t flow) {
    if (recent_total_.messages != 0) values_.Prefetch(flow);
    last_ = (last_ + 1) % kRecent;
    Store(recent_[last_]);
    recent_[last_].flow = flow;
  }

  void Settle() {
    if (recent_total_.messages != 0) StoreAll();
  }
  [[gnu::noinline, gnu::flatten]] void StoreAll() {
    for (size_t age = 1; age <= kRecent; ++age) Store(recent_[(last_ + age) % kRecent]);
  }

  void Store(Recent& recent) {
    if (recent.flow == 0) return;
    Usage& usage = values_[recent.flow];
    usage.Add(recent.usage);
    heaviest_ = {std::max(heaviest_.messages, usage.messages),
                 std::max(heaviest_.bytes, usage.bytes)};
    recent_total_.messages -= recent.usage.messages;
    recent_total_.bytes -= recent.usage.bytes;
    recent = {};
  }

  quern::internal::FlatTable<Usage> values_;
  FlowUsage heaviest_;  // the most that `values_` has had for one flow since it was empty
  std::array<Recent, kRecent> recent_{};
  size_t last_ = 0;
  FlowUsage recent_total_;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_FLOW_FLOW_TABLE_H_
