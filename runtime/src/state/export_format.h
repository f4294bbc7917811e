// The format of exported states. A number has 8 bytes, little endian; a text is its length as a
// number, then its bytes.
//
//   export  "quern states 1\n", any number of frames with a state, and one with the end
//   frame   a text, then its XXH3 hash as a number
//   state   kind, key and data as texts; the schema version; then each mark: a text and a number
//   end     an empty text in the place of the kind, then the number of states
//
// For a single thread.

#ifndef QUERN_RUNTIME_SRC_STATE_EXPORT_FORMAT_H_
#define QUERN_RUNTIME_SRC_STATE_EXPORT_FORMAT_H_

#include <cstddef>
#include <iosfwd>

#include "quern/runtime/state_catalog.h"

namespace quern::internal {

// Both methods return UNAVAILABLE if the stream has failed.
class ExportWriter {
 public:
  explicit ExportWriter(std::ostream& out);

  Status Add(const StoredState& state);
  // Writes the end, flushes, and returns the number of states.
  StatusOr<size_t> Finish();

 private:
  std::ostream& out_;
  size_t count_ = 0;
};

// Calls `visit` for each state, and returns its first error, or one of those of ImportStates().
Status ReadExport(std::istream& in, const StateCatalog::Visitor& visit);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_STATE_EXPORT_FORMAT_H_
