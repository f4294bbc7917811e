#include "quern/channel/close_reason.h"

#include <cstddef>

namespace quern {

std::string CloseReason::ToString() const {
  static constexpr const char* kCauses[] = {"this handle is closed",
                                            "its last sender has closed it",
                                            "its last receiver has closed it",
                                            "its receivers expect another type",
                                            "the channels of this process have stopped",
                                            "its subscription has ended"};
  std::string text = kCauses[static_cast<size_t>(cause)];
  if (!node.empty()) text += " on " + node;
  if (!status.ok()) text += ": " + status.ToString(absl::StatusToStringMode::kWithNoExtraData);
  return text;
}

}  // namespace quern
