// UnknownFields carries the fields of a stored struct that this program lacks from its load to each
// save, so that a program with those fields still finds them (docs/internals/stores.md). It holds
// memory only if there are any.
//
// Users never include this header. Owner only.

#ifndef QUERN_RUNTIME_INTERNAL_UNKNOWN_FIELDS_H_
#define QUERN_RUNTIME_INTERNAL_UNKNOWN_FIELDS_H_

#include <memory>
#include <string>
#include <string_view>

#include "quern/runtime/codec.h"
#include "quern/runtime/status.h"

namespace quern::internal {

class UnknownFields {
 public:
  // Decodes as Codec<T> does, and remembers what T lacks.
  template <typename T>
  Status Decode(std::string_view bytes, T* value) {
    if constexpr (IsReadBySchema<T>) {
      return Read(MessageSchema<T>(), bytes, value);
    } else {
      return Codec<T>::Decode(bytes, value);
    }
  }

  // Encodes into the empty `out` as EncodeToStore() does, with the remembered fields. Also fails with
  // INVALID_ARGUMENT if it is not clear to which element of a container one of them belongs.
  template <typename T>
  Status Encode(const T& value, std::string* out) {
    Status encoded = EncodeToStore(value, out);
    if constexpr (IsReadBySchema<T>) {
      if (encoded.ok() && stored_ != nullptr) return AddTo(MessageSchema<T>(), out);
    }
    return encoded;
  }

  bool empty() const { return stored_ == nullptr; }
  void Forget() { stored_.reset(); }

 private:
  Status Read(const Schema& schema, std::string_view bytes, void* value);
  Status AddTo(const Schema& schema, std::string* bytes);

  std::unique_ptr<std::string> stored_;  // the last bytes, if they have unknown fields
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_UNKNOWN_FIELDS_H_
