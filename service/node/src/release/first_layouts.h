// FirstLayouts enters the message types of this program into the state store of a node, and compares them with those
// of earlier releases (quern/runtime/internal/message_type.h). Until then, stored messages without a layout wait.
//
// For a single thread. After a failure it continues on a thread of its own. The System must outlive it.

#ifndef QUERN_NODE_SRC_RELEASE_FIRST_LAYOUTS_H_
#define QUERN_NODE_SRC_RELEASE_FIRST_LAYOUTS_H_

#include "process/alarm.h"
#include "quern/runtime/internal/description_place.h"
#include "quern/runtime/logger.h"
#include "quern/runtime/system.h"

namespace quern::internal {

class FirstLayouts {
 public:
  // `may_be_unchecked`: the messages are read without the comparison if the store refuses its record for good.
  FirstLayouts(bool may_be_unchecked, Logger& logger);
  ~FirstLayouts();
  FirstLayouts(const FirstLayouts&) = delete;
  FirstLayouts& operator=(const FirstLayouts&) = delete;

  // Waits for the first attempt. The node must have joined. Blocks the thread.
  void Enter(System& system, bool has_datacenters);

 private:
  void Try(const DescriptionPlace& place);
  void EndWait();

  const bool may_be_unchecked_;
  Logger& logger_;
  bool is_awaited_ = false;
  bool has_logged_ = false;
  Alarm alarm_{"quern-layouts"};
};

}  // namespace quern::internal

#endif  // QUERN_NODE_SRC_RELEASE_FIRST_LAYOUTS_H_
