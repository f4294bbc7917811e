// The codec of Refs: a Ref may be a field of a message, a reply or a State. A Ref to a grain
// travels as kind and key. A Ref to an actor travels as the actor's address, which contains its id,
// so that a later actor of the same name is not taken for it. In the process of the actor, the
// decoded Ref is a local one again. An empty Ref stays empty: it has no bytes.
//
// The bytes are a protobuf message with three strings: 1 the kind, 2 the key of a grain, 3 the
// address of an actor. The kind is that of the grain, or the one by which the actor's node decodes
// messages.

#ifndef QUERN_RUNTIME_INTERNAL_REF_CODEC_H_
#define QUERN_RUNTIME_INTERNAL_REF_CODEC_H_

#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "quern/runtime/codec.h"
#include "quern/runtime/internal/cell.h"
#include "quern/runtime/internal/wire_table.h"
#include "quern/runtime/protocol.h"
#include "quern/runtime/status.h"

namespace quern {
namespace internal {

// Appends the encoded target of a Ref; nothing if `cell` is null. From then on the cell's process
// accepts the messages of `wire` from other nodes. Thread-safe.
void EncodeRef(Cell* cell, const WireTable& wire, std::string* out);

// Makes the cell for a Ref, null if there are no bytes. Thread-safe.
//   FAILED_PRECONDITION  Neither the runtime nor a handler is decoding: a Ref needs a System.
//   DATA_LOSS            The bytes are malformed, or more than kRefBytesMax.
Status DecodeRef(std::string_view bytes, const WireTable& wire, CellPtr<Cell>* cell);

template <typename T>
struct RefCheck {
  using Stuck = typename decltype(StuckApi<T>())::Type;
  static void Run()
    requires(std::is_void_v<Stuck>)
  {}
  template <typename Api = Stuck>
    requires(!std::is_void_v<Api>)
  static WireMistake<Api, Api> Run() = delete;
};

template <typename Api>
struct RefTypeName {
  static std::string Make() {
    if constexpr (HasKind<Api>) {
      return "quern.Ref." + std::string(Api::kKind);
    } else {
      return "quern.Ref";
    }
  }
};

}  // namespace internal

// An Api may be incomplete where a message with a Ref to it is defined, so it is only checked where
// such a message is encoded.
template <typename Api>
struct Codec<Ref<Api>> {
  static constexpr internal::LazyName<internal::RefTypeName<Api>> kName{};
  static constexpr bool kAlwaysDecodes = true;

  static void Encode(const Ref<Api>& ref, std::string* out) {
    internal::RefCheck<Ref<Api>>::Run();
    Append(ref, out);
  }

  // Like Encode(), without the check. For the schemas of structs with Refs.
  static void Append(const Ref<Api>& ref, std::string* out) {
    if constexpr (internal::kCanBeRemote<Api>) {
      internal::EncodeRef(ref.cell().get(), internal::kWireTable<Api>, out);
    }
  }

  static Status Decode(std::string_view bytes, Ref<Api>* ref) {
    internal::CellPtr<internal::Cell> cell;
    Status status;
    if constexpr (internal::kCanBeRemote<Api>) {
      status = internal::DecodeRef(bytes, internal::kWireTable<Api>, &cell);
    }
    *ref = Ref<Api>::FromCell(std::move(cell));
    return status;
  }
};

}  // namespace quern

#endif  // QUERN_RUNTIME_INTERNAL_REF_CODEC_H_
