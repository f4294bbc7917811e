// A StepKey names one call of a workflow's step, or of a handler that such a call has reached. It travels in a
// header. An older node passes that on to everything that its handler sends, so the header is valid only for one
// target and type of message. A value type.

#ifndef QUERN_RUNTIME_SRC_GRAIN_STEP_KEY_H_
#define QUERN_RUNTIME_SRC_GRAIN_STEP_KEY_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "quern/runtime/clock.h"
#include "quern/runtime/grain_id.h"
#include "quern/runtime/internal/envelope.h"
#include "quern/runtime/status.h"

namespace quern::internal {

inline constexpr std::string_view kStepKeyHeader = "quern-step-key";

struct StepKey {
  // Returns nothing if the message has no such header, or one that is malformed or belongs to another call.
  static std::optional<StepKey> Of(const Envelope& envelope, const GrainId& target,
                                   std::string_view type);
  // Returns the id of the call with this name among those of the step, or of the call, `parent`.
  static std::string IdOf(std::string_view parent, std::string_view call);

  // Fails if the headers of the message are full.
  Status AddTo(Envelope& envelope, const GrainId& target, std::string_view type) const;

  std::string id;       // of its stored reply
  uint32_t digest = 0;  // of the message, without its points in time
  // False if the sender cannot have seen an effect of an earlier attempt. Other values then come from a clock or
  // from chance, and do not make it another call.
  bool needs_same_values = true;
  // Set if the call may have been sent before, at this time or later.
  std::optional<WallTime> sent_since = {};
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_STEP_KEY_H_
