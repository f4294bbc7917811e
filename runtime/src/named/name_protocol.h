// The messages that the grain of a name handles itself, and the record that it stores. The fields are
// numbered by their order, so new ones go to the end.

#ifndef QUERN_RUNTIME_SRC_NAMED_NAME_PROTOCOL_H_
#define QUERN_RUNTIME_SRC_NAMED_NAME_PROTOCOL_H_

#include <string>
#include <string_view>

#include "quern/runtime/internal/cell.h"
#include "quern/runtime/internal/named_kind.h"
#include "quern/runtime/protocol.h"

namespace quern::internal {

// All that is needed to start the actor on any node.
struct NameRecord {
  std::string arguments;  // encoded
  std::string profile;
  bool is_singleton = false;

  bool operator==(const NameRecord&) const = default;
};

struct SpawnName {
  static constexpr std::string_view kQuernName = kSpawnNamedType;
  NameRecord record;
  bool pinned = false;
  bool shares = false;  // a name that is taken is no error
};
struct FindNameRequest {
  static constexpr std::string_view kQuernName = kFindNamedType;
};
struct StopName {
  static constexpr std::string_view kQuernName = kStopNamedType;
};
struct OrderName {
  static constexpr std::string_view kQuernName = kOrderNamedType;
  LifeOrder order = LifeOrder::kRestart;
};

struct NameApi : Protocol<void(SpawnName), void(FindNameRequest), void(StopName), void(OrderName)> {
  static constexpr std::string_view kKind = "quern.named";  // never used: each kind has its own
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_NAMED_NAME_PROTOCOL_H_
