// The changes that a batch of writes makes beside its records, as the lists of the function apply_writes().
// The server runs one statement per list that is not empty. For a single thread.

#ifndef QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_WRITE_LISTS_H_
#define QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_WRITE_LISTS_H_

#include <cstdint>
#include <optional>
#include <string>

#include "array.h"
#include "call.h"
#include "known_records.h"

namespace quern::postgres {

class WriteLists {
 public:
  // Without `has_history`, the tables of events and JSON stay untouched. `seed` is for the hashes of JSON.
  WriteLists(bool has_history, uint64_t seed) : has_history_(has_history), seed_(seed) {}

  // Adds the next write of the batch. Returns what is known once it has succeeded, without the revision.
  KnownRecord Add(const Call& write, const std::optional<KnownRecord>& before);

  bool empty() const;
  void MoveTo(Arguments& arguments);

 private:
  // These take and return a field of KnownRecord.
  uint64_t AddJson(const std::string& json, uint64_t before);
  bool AddRows(const std::optional<internal::RowWrite>& rows, bool has_older);

  const bool has_history_;
  const uint64_t seed_;
  uint64_t number_ = 0;  // of the present write, from 1; it is the first column of each list
  Columns<kBigint> json_deleted_;
  Columns<kBigint, kText> json_changed_;
  Columns<kBigint, kText> json_added_;
  Columns<kBigint> wake_deleted_;
  Columns<kBigint, kBigint> wake_added_;
  Columns<kBigint, kBigint, kBigint, kText, kBytea, kText> events_;
  Columns<kBigint, kBigint> trimmed_;
  Columns<kBigint> emptied_;
  Columns<kBigint, kText, kBigint> sweeps_;
  Columns<kBigint, kText, kBytea> rows_deleted_;
  Columns<kBigint, kText, kBytea, kBigint, kBytea> rows_;
  bool rows_are_new_ = true;  // then the server need not look for their keys
};

}  // namespace quern::postgres

#endif  // QUERN_RUNTIME_PROVIDERS_POSTGRES_SRC_WRITE_LISTS_H_
