// A table by flow that finds the flow of the last message without a look-up. Used by one thread at a time.

#ifndef QUERN_REMOTING_SRC_FLOW_FLOW_TABLE_H_
#define QUERN_REMOTING_SRC_FLOW_FLOW_TABLE_H_

#include <cstdint>

#include "quern/runtime/internal/flat_table.h"

namespace quern::remoting {

template <typename Value>
class FlowTable {
 public:
  // `flow` is not 0.
  Value& operator[](uint64_t flow) {
    if (last_flow_ != flow) Load(flow);
    return *last_;
  }
  // Returns null if there is none.
  Value* Find(uint64_t flow) { return values_.Find(flow); }
  void Prefetch(uint64_t flow) const { values_.Prefetch(flow); }

  void Erase(const Value* value) {
    last_flow_ = 0;
    values_.Erase(value);
  }
  void Clear() {
    last_flow_ = 0;
    values_.Clear();
  }

  void ForEach(const auto& visit) const { values_.ForEach(visit); }
  bool empty() const { return values_.empty(); }

 private:
  [[gnu::noinline, gnu::flatten]] void Load(uint64_t flow) {
    last_ = &values_[flow];
    last_flow_ = flow;
  }

  quern::internal::FlatTable<Value> values_;
  uint64_t last_flow_ = 0;  // 0: none
  Value* last_ = nullptr;
};

}  // namespace quern::remoting

#endif  // QUERN_REMOTING_SRC_FLOW_FLOW_TABLE_H_
