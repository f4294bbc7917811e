// A ValueDigest hashes the values of one struct, so that equal values have equal digests in all versions of a
// program. Fields count by name, a field with the value of its initialiser counts as missing, and sets and
// maps have no order. Digests are stored, so the functions must not change. Thread-safe.

#ifndef QUERN_RUNTIME_SRC_CODEC_VALUE_DIGEST_H_
#define QUERN_RUNTIME_SRC_CODEC_VALUE_DIGEST_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "codec/wire_input.h"
#include "quern/runtime/internal/layout.h"
#include "quern/runtime/internal/schema.h"

namespace quern::internal {

class ValueDigest {
 public:
  // Decodes bytes as the struct, and returns those of WriteWithoutCodecs(); "" if that fails.
  using Complete = std::function<std::string(std::string_view bytes)>;

  // `schema` is a kMessage. `complete` reveals the initialisers, and is not kept.
  // `layout` is that of the schema, and must outlive the digest.
  ValueDigest(const Schema& schema, const Layout& layout, const Complete& complete);

  // All take the bytes of WriteValue(). Of() counts enumerators by their numbers.
  uint64_t Of(std::string_view bytes) const { return OfMessage(schema_, bytes); }
  // Counts enumerators by their names too, and whatever was renamed by its first name.
  uint64_t OfNames(std::string_view bytes) const { return by_names_->Of(bytes); }
  // Does the same, and leaves out points in time.
  uint64_t WithoutTimes(std::string_view bytes) const { return timeless_->Of(bytes); }
  // Returns DigestOfBytes() for the value in earlier versions of the struct: without its last fields, or with
  // only one. No other value of the present struct has such bytes.
  std::vector<uint64_t> OfEarlierForms(std::string_view bytes) const;

 private:
  struct Field {
    uint64_t name = 0;                              // a hash
    uint64_t initial = 0;                           // the digest of its initial value
    std::map<uint64_t, uint64_t> enumerators = {};  // the hash of each name, by its number
  };

  ValueDigest(const Schema& schema, const Layout* names, const Complete& complete,
              bool counts_times = true);

  // `path` has the numbers of the fields that lead to this struct or variant. `node` is its index in `names_`.
  void Learn(const Schema& schema, uint32_t node, std::vector<uint32_t>& path,
             const Complete& complete);
  uint64_t OfMessage(const Schema& schema, std::string_view bytes) const;
  // Takes the values of a field from the front of `input`. Returns 0 if there are none.
  uint64_t TakeField(const Schema& message, uint32_t index, WireInput& input) const;
  uint64_t OfBody(const Schema& schema, std::string_view body) const;

  const Schema& schema_;
  const Layout* const names_;  // null except in `by_names_` and `timeless_`
  const bool counts_times_;
  std::map<const Schema*, std::vector<Field>> fields_;
  std::unique_ptr<const ValueDigest> by_names_;
  std::unique_ptr<const ValueDigest> timeless_;
};

// Returns the digest of a protobuf message, whatever the order of its fields and of the entries of its maps.
uint64_t DigestOfProtobuf(const ProtobufType& type, std::string_view bytes);

uint64_t DigestOfBytes(std::string_view bytes);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_CODEC_VALUE_DIGEST_H_
