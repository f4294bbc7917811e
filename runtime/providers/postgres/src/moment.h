// A Moment is a read-only transaction that shows states and their rows at the same revisions. The timeout of its
// session begins again with each read. For a single thread; the methods block it, and fail as a Session does.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_MOMENT_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_MOMENT_H_

#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include <absl/functional/function_ref.h>

#include "quern/runtime/internal/row_archive.h"
#include "session.h"

namespace quern::postgres {

class Moment {
 public:
  Moment(Session& session, std::string cluster) : session_(session), cluster_(std::move(cluster)) {}

  Status Begin();
  // Returns `status` if that is an error.
  Status End(const Status& status);

  // These give records as they are stored, with their JSON as the server prints it. Call ForEach() only once.
  StatusOr<StoredState> Find(const GrainId& id, bool with_json);
  Status ForEach(std::string_view kind, bool with_json,
                 absl::FunctionRef<Status(StoredState)> visit);

  // Returns a source that works until End(), also within a visitor.
  internal::RowSource RowsOf(const GrainId& id);

 private:
  Status ReadRows(const GrainId& id, const std::function<bool(internal::StoredRow)>& take);

  Session& session_;
  const std::string cluster_;
  bool keeps_rows_ = false;  // false: not known yet, or no
};

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_MOMENT_H_
