#include "quern/runtime/internal/ref_codec.h"

#include <algorithm>
#include <string>
#include <utility>

#include <absl/strings/ascii.h>

#include "grain/grain_proxy.h"
#include "network/codec_scope.h"
#include "quern/runtime/internal/spawn.h"
#include "quern/runtime/internal/utf8.h"
#include "quern/runtime/limits.h"
#include "system/actor_refs.h"
#include "system/system_core.h"

namespace quern::internal {

// The protobuf message of ref_codec.h.
struct RefRecord {
  std::string kind;
  std::string key;
  std::string address;
};

namespace {

// A malformed grain needs no check: messages to it fail.
Status CheckActor(const RefRecord& record) {
  const Status valid = GrainId(record.kind, "actor").Validate();
  if (!valid.ok()) return absl::DataLossError(valid.message());
  if (IsUtf8(record.address) && std::ranges::none_of(record.address, absl::ascii_iscntrl)) {
    return absl::OkStatus();
  }
  return absl::DataLossError("the address of the actor is not UTF-8 without control characters");
}

}  // namespace

void EncodeRef(Cell* cell, const WireTable& wire, std::string* out) {
  if (cell == nullptr) return;
  RefRecord record;
  if (const auto* grain = dynamic_cast<const GrainProxyCell*>(cell)) {
    record.kind = grain->grain_id().kind;
    record.key = grain->grain_id().key;
  } else if (const auto* remote = dynamic_cast<const RemoteActorCell*>(cell)) {
    record.kind = remote->kind();
    record.address = remote->Path();
  } else {
    SystemCore& core = cell->services().core();
    core.travelled_apis().Add(wire);
    record.kind = wire.kind;
    record.address = core.own_addresses().AddressOf({.path = cell->Path(), .id = cell->id()});
  }
  DerivedCodec<RefRecord>::Encode(record, out);
}

Status DecodeRef(std::string_view bytes, const WireTable& wire, CellPtr<Cell>* cell) {
  *cell = {};
  if (bytes.empty()) return absl::OkStatus();
  SystemCore* const core = CodecScope::Current();
  if (core == nullptr) {
    return absl::FailedPreconditionError(
        "a Ref needs a System: decode it in a handler, or let the runtime decode it");
  }
  if (bytes.size() > kRefBytesMax) {
    return absl::DataLossError("the Ref has " + std::to_string(bytes.size()) +
                               " bytes, and at most " + std::to_string(kRefBytesMax) +
                               " are allowed");
  }
  RefRecord record;
  if (Status read = DerivedCodec<RefRecord>::Decode(bytes, &record); !read.ok()) return read;
  if (record.address.empty()) {
    *cell = GrainProxy(core, wire, record.kind, record.key);
    return absl::OkStatus();
  }
  if (Status valid = CheckActor(record); !valid.ok()) return valid;
  *cell = ActorAt(*core, wire, std::move(record.kind), std::move(record.address));
  return absl::OkStatus();
}

}  // namespace quern::internal
