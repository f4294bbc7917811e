#include "quern/remoting/status_payloads.h"

#include <cstddef>
#include <map>
#include <string>
#include <string_view>

#include <absl/strings/cord.h>

#include "connection/status_limits.h"

namespace quern::remoting {
namespace {

// Chooses the payloads of one status that may pass between nodes.
class PayloadBudget {
 public:
  bool Admit(std::string_view name, size_t value_bytes) {
    const size_t bytes = bytes_ + name.size() + value_bytes;
    if (name.starts_with("quern.") || count_ == limits::kStatusPayloadsMax ||
        bytes > limits::kStatusPayloadBytesMax) {
      return false;
    }
    ++count_;
    bytes_ = bytes;
    return true;
  }

 private:
  size_t count_ = 0;
  size_t bytes_ = 0;
};

}  // namespace

WirePayloads PayloadsOf(const Status& status) {
  std::map<std::string, absl::Cord> sorted;  // ForEachPayload() has no fixed order
  status.ForEachPayload([&](absl::string_view name, const absl::Cord& value) {
    sorted.emplace(std::string(name), value);
  });
  WirePayloads payloads;
  PayloadBudget budget;
  for (const auto& [name, value] : sorted) {
    if (!budget.Admit(name, value.size())) continue;
    wire::v1::StatusPayload& payload = *payloads.Add();
    payload.set_name(name);
    payload.set_value(std::string(value));
  }
  return payloads;
}

Status WithPayloads(Status status, const WirePayloads& payloads) {
  PayloadBudget budget;
  for (const wire::v1::StatusPayload& payload : payloads) {
    if (!budget.Admit(payload.name(), payload.value().size())) continue;
    status.SetPayload(payload.name(), absl::Cord(payload.value()));
  }
  return status;
}

}  // namespace quern::remoting
