// The PostgreSQL server of `quern dev --postgres`. It ends with this object. For one thread.

#ifndef QUERN_TOOLS_DEV_DATABASE_H_
#define QUERN_TOOLS_DEV_DATABASE_H_

#include <memory>
#include <string>

#include "quern/runtime/status.h"

namespace quern::tools::dev {

class Database {
 public:
  // Starts it, with its files below `folder`. Blocks the thread. Fails as LocalPostgres::Start(), and with
  // FAILED_PRECONDITION in a build without PostgreSQL.
  static StatusOr<std::unique_ptr<Database>> Start(const std::string& folder);

  virtual ~Database() = default;

  virtual std::string address() const = 0;
  // Returns its URL, with the password, for a client that dials `address`.
  virtual std::string UrlAt(const std::string& address) const = 0;
};

}  // namespace quern::tools::dev

#endif  // QUERN_TOOLS_DEV_DATABASE_H_
