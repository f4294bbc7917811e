#include "quern/remoting/status_payloads.h"

#include <cstddef>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include <absl/strings/cord.h>

#include "connection/status_limits.h"
#include "quern/runtime/internal/provider_error.h"
#include "quern/support/cause.h"

namespace quern::remoting {
namespace {

// Returns true for the mark of a provider's error, and for the quote of its body.
bool IsOfProvider(std::string_view name) {
  return name.starts_with(quern::internal::kProviderPayload);
}

// Chooses the payloads of one status that may pass between nodes.
class PayloadBudget {
 public:
  bool Admit(std::string_view name, size_t value_bytes) {
    const size_t bytes = bytes_ + name.size() + value_bytes;
    if ((name.starts_with("quern.") && !IsOfProvider(name)) ||
        count_ == limits::kStatusPayloadsMax || bytes > limits::kStatusPayloadBytesMax) {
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

Payloads PayloadsOf(const Status& status) {
  std::map<std::string, absl::Cord> sorted;  // ForEachPayload() has no fixed order
  status.ForEachPayload([&](absl::string_view name, const absl::Cord& value) {
    sorted.emplace(std::string(name), value);
  });
  Payloads payloads;
  PayloadBudget budget;
  for (const bool of_provider : {true, false}) {  // no other payload may displace the mark
    for (const auto& [name, value] : sorted) {
      if (IsOfProvider(name) == of_provider && budget.Admit(name, value.size()))
        payloads.emplace_back(name, std::string(value));
    }
  }
  if (std::string causes = support::CausesToWire(status); !causes.empty()) {
    payloads.emplace_back(quern::internal::kCausePayload, std::move(causes));
  }
  return payloads;
}

Status WithPayloads(Status status, const Payloads& payloads) {
  PayloadBudget budget;
  std::string_view causes;
  for (const auto& [name, value] : payloads) {
    if (name == quern::internal::kCausePayload) causes = value;
    if (budget.Admit(name, value.size())) status.SetPayload(name, absl::Cord(value));
  }
  return support::WithWireCauses(std::move(status), causes);
}

}  // namespace quern::remoting
