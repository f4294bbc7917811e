// A LedgerFile joins the ledgers of real processes. Each appends what it notes, one line per change, and a line
// survives a kill. The script that runs the processes appends the troubles:
//
//   trouble crash FROM UNTIL NODE 0
//   trouble deploy FROM UNTIL NODE EXIT_STATUS
//
// Thread-safe.

#ifndef QUERN_TESTS_STORM_LEDGER_FILE_H_
#define QUERN_TESTS_STORM_LEDGER_FILE_H_

#include <cstdint>
#include <cstdio>
#include <memory>
#include <string>

#include "ledger.h"

namespace quern::storm {

enum class Change : uint8_t { kSent, kAnswered, kBegun, kInterrupted, kDone, kGivenUp };

class LedgerFile {
 public:
  explicit LedgerFile(std::string path);

  // Writes only the fields that belong to this change.
  void Append(Change change, const Piece& piece, Millis now) const;
  // Returns what all processes have noted so far. It has no activations, and nothing of an audit.
  Ledger Read(const Plan& plan) const;

 private:
  const std::string path_;
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file_;
};

}  // namespace quern::storm

#endif  // QUERN_TESTS_STORM_LEDGER_FILE_H_
