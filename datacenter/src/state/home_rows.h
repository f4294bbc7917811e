// HomeRows is the RowStore of a HomeStateStore: that of the own store and that of the global one as one.
// Either may be missing. Thread-safe.

#ifndef QUERN_DATACENTER_SRC_STATE_HOME_ROWS_H_
#define QUERN_DATACENTER_SRC_STATE_HOME_ROWS_H_

#include <functional>
#include <vector>

#include "quern/runtime/internal/row_store.h"
#include "state/state_context.h"

namespace quern::datacenter {

class HomeRows final : public quern::internal::RowStore {
 public:
  using WakeUps = StatusOr<std::vector<quern::internal::WakeUp>>;

  explicit HomeRows(StateContext& context);

  bool has_store() const { return own_.rows != nullptr || global_.rows != nullptr; }

  void ReadRows(const StateClaim& claim, quern::internal::RowRange range, Duration timeout,
                std::function<void(StatusOr<quern::internal::RowPage>)> done) override;
  // If one of two stores fails, it returns the wake-ups of the other. It then leaves that store out until a
  // listing begins without `after`, so that not every page waits for it.
  void ReadWakeUps(quern::internal::WakeUpRange range, Duration timeout,
                   std::function<void(WakeUps)> done) override;

 private:
  struct Side {
    RowStore* const rows;
    const char* const name;
    Status listed = {};  // by its last ReadWakeUps(); executor only
  };

  // Calls `done` at once or on the executor. Executor only.
  void List(Side& side, const quern::internal::WakeUpRange& range, Duration timeout,
            const std::function<void(WakeUps)>& done);

  StateContext& context_;
  Side own_;
  Side global_;
};

}  // namespace quern::datacenter

#endif  // QUERN_DATACENTER_SRC_STATE_HOME_ROWS_H_
