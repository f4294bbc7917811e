// The reads of rows and wake-ups. The functions with a Session block the thread, and fail as it does.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_ROW_SQL_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_ROW_SQL_H_

#include <optional>
#include <string>
#include <vector>

#include "array.h"
#include "call.h"
#include "session.h"

namespace quern::postgres {

std::optional<WallTime> TimeAt(const Rows& rows, int row, int column);

// Convert between calls and the arguments and rows of the function read_rows().
void AppendRanges(const Calls& reads, Arguments& arguments);
std::vector<StatusOr<Row>> DecodePages(const Calls& reads, const Rows& rows);

StatusOr<bool> KeepsRows(Session& session, const std::string& cluster);
StatusOr<std::vector<internal::WakeUp>> ReadWakeUps(Session& session, const std::string& cluster,
                                                    const internal::WakeUpRange& range);

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_ROW_SQL_H_
