// A stream that is written once and can then be read repeatedly. It keeps a few MiB in memory, and more in a file
// without a name in TMPDIR or /tmp. For a single thread, which it blocks.

#ifndef QUERN_RUNTIME_SRC_STATE_SPOOL_H_
#define QUERN_RUNTIME_SRC_STATE_SPOOL_H_

#include <fstream>
#include <istream>
#include <sstream>

#include "quern/runtime/status.h"

namespace quern::internal {

class Spool {
 public:
  std::iostream& stream() { return stream_; }

  // Moves the content into the file if it has grown. Call it after each write.
  //   RESOURCE_EXHAUSTED  The file cannot be created or written.
  Status Settle();

  // Appends the rest of `in`. Fails as Settle().
  Status Append(std::istream& in);

  // Ends the writes, so that reads begin at the first byte. Fails as Settle().
  Status Rewind();

 private:
  std::stringbuf memory_;
  std::filebuf file_;
  std::iostream stream_{&memory_};
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_STATE_SPOOL_H_
