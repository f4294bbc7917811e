// Reads any bytes as a record with its rows. A readable record must stay readable after it is written, and a
// folded record must need no rows. quern_providers_test runs this on damaged records, too.

#ifndef QUERN_RUNTIME_FUZZ_RECORD_FUZZ_H_
#define QUERN_RUNTIME_FUZZ_RECORD_FUZZ_H_

#include <string>
#include <string_view>
#include <vector>

#include "quern/runtime/check.h"
#include "quern/runtime/codec.h"
#include "quern/runtime/internal/record_format.h"

namespace quern::fuzz {

struct RecordInput {
  std::string data = {};  // in the form with parts
  std::map<std::string, uint64_t> marks = {};
  std::vector<internal::StoredRow> rows = {};
};

// Returns true if the record was whole.
inline bool FuzzRecord(std::string_view bytes) {
  RecordInput input;
  if (!DerivedCodec<RecordInput>::Decode(bytes, &input).ok()) return false;
  const uint32_t version = internal::EncodeRecord({.parts = {{"any", {}}}}).schema_version;
  const StateSnapshot stored{input.data, version, input.marks};
  const StatusOr<internal::RecordContent> content = internal::DecodeRecord(stored);
  if (!content.ok()) return false;
  internal::CountOutboxMessages(*content);
  if (!content->parts.empty())
    QUERN_CHECK(internal::DecodeRecord(internal::EncodeRecord(*content)).ok());
  const StatusOr<StateSnapshot> folded = internal::FoldRows(stored, input.rows);
  QUERN_CHECK(!folded.ok() || content->value.version == version || !internal::HasRows(*folded));
  return folded.ok();
}

}  // namespace quern::fuzz

#endif  // QUERN_RUNTIME_FUZZ_RECORD_FUZZ_H_
