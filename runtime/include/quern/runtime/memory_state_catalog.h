// A state store in memory together with its catalog (state_catalog.h). Its store() behaves like a
// MemoryStateStore without an executor. Thread-safe.

#ifndef QUERN_RUNTIME_MEMORY_STATE_CATALOG_H_
#define QUERN_RUNTIME_MEMORY_STATE_CATALOG_H_

#include <functional>
#include <memory>

#include "quern/runtime/state_catalog.h"

namespace quern {

class MemoryStateCatalog : public StateCatalog {
 public:
  MemoryStateCatalog();
  // A save fails with the error that `check_save` returns for its grain, and changes nothing.
  explicit MemoryStateCatalog(std::function<Status(const GrainId&)> check_save);
  ~MemoryStateCatalog() override;
  MemoryStateCatalog(const MemoryStateCatalog&) = delete;
  MemoryStateCatalog& operator=(const MemoryStateCatalog&) = delete;

  StateStore& store() override;
  void Find(const GrainId& id, Duration timeout,
            std::function<void(StatusOr<StoredState>)> done) override;
  Status ForEach(std::string_view kind, Duration timeout, const Visitor& visit) override;

 private:
  class Store;

  const std::unique_ptr<Store> store_;
};

}  // namespace quern

#endif  // QUERN_RUNTIME_MEMORY_STATE_CATALOG_H_
