#include "quern/runtime/memory_state_store.h"
#include "quern/testing/state_store_conformance.h"

namespace quern::testing {

// Two processes share one memory only in a test: both hold the same store.
struct MemoryHarness {
  StateStore& first() { return store; }
  StateStore& second() { return store; }
  MemoryStateStore store;
};
INSTANTIATE_TYPED_TEST_SUITE_P(Memory, StateStoreConformance, MemoryHarness);

}  // namespace quern::testing
