// A lock cannot stop a holder whose process was paused: it wakes up and writes, although the lock has
// another holder by then. Only the store that it writes to can refuse it. For that, each grant of a
// lock has a FencingToken that is higher than all earlier ones, and the store keeps a FenceGate, which
// admits no token below the highest that it has seen (Kleppmann, "How to do distributed locking", 2016).
//
//   struct Book {
//     quern::FenceGate gate;  // saved together with the data
//     int64_t balance = 0;
//   };
//   quern::Status Post(Book& book, int64_t amount, quern::FencingToken token) {
//     if (quern::Status admitted = book.gate.Admit(token); !admitted.ok()) return admitted;
//     book.balance += amount;
//     return absl::OkStatus();
//   }
//
// Both are plain values, so they can be fields of messages and of State. A gate has no lock of its own:
// the check and the write must be one step, so keep it under the mutex or in the transaction of its data.

#ifndef QUERN_FENCE_GATE_H_
#define QUERN_FENCE_GATE_H_

#include <compare>
#include <cstdint>
#include <iosfwd>
#include <string>
#include <string_view>

#include "quern/runtime/status.h"

namespace quern {

// The fields are compared in the order of their declaration.
struct FencingToken {
  uint64_t incarnation = 0;  // of the control plane; it rises when that has lost writes
  uint64_t revision = 0;     // of the write that made the grant

  // Returns "incarnation.revision".
  std::string ToString() const;

  // Returns 32 hexadecimal digits that compare as the tokens do, for a column of a database.
  std::string ToSortable() const;

  // Reads the result of ToString() or ToSortable(). INVALID_ARGUMENT for other text.
  static StatusOr<FencingToken> Parse(std::string_view text);

  auto operator<=>(const FencingToken&) const = default;
};

std::ostream& operator<<(std::ostream& out, const FencingToken& token);

// Guards the data of one lock.
struct FenceGate {
  FencingToken highest{};

  // Admits a token that is at least as high as all earlier ones, and remembers it. A wrong token that
  // is too high shuts out all real holders; ClusterLock::Admit() refuses such a token.
  //   ABORTED           A higher token has been admitted (reason stale_epoch).
  //   INVALID_ARGUMENT  The token is empty.
  Status Admit(const FencingToken& token);
};

}  // namespace quern

#endif  // QUERN_FENCE_GATE_H_
