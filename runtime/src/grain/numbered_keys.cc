#include "quern/runtime/internal/numbered_keys.h"

#include <atomic>
#include <map>
#include <string>

#include <absl/cleanup/cleanup.h>
#include <absl/strings/str_cat.h>

#include "grain/services.h"
#include "grain/unkeyed_calls.h"
#include "quern/runtime/call_headers.h"
#include "quern/runtime/context.h"

namespace quern::internal {
namespace {

class NumberedKeys final : public UnkeyedCalls {
 public:
  explicit NumberedKeys(std::string_view key) : key_(key) {}

 private:
  Status BeforeCall(GrainProxyCell& grain, const WireEntry& wire, Envelope& envelope) override {
    const GrainId& id = grain.grain_id();
    const GrainKind* const kind =
        static_cast<GrainServices&>(grain.services()).grain_kinds().Find(id.kind);
    if (IgnoresKeys(kind, envelope.signature))
      return UnkeyedCalls::BeforeCall(grain, wire, envelope);
    const std::string call = StoredReplies::IdOf(id.ToString(), wire.type_name(), key_);
    const absl::MutexLock lock(&mutex_);
    return AddHeader(envelope, {kIdempotencyKeyHeader, absl::StrCat(call, ".", counts_[call]++)});
  }

  const std::string_view key_;
  absl::Mutex mutex_;
  std::map<std::string, uint64_t> counts_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace

void RunWithNumberedKeys(Context& context, std::string_view key, absl::FunctionRef<void()> work) {
  // A tell looks for keys only in a turn with an output.
  static constinit const std::atomic<OutputGate*> no_gate = nullptr;
  Turn& turn = context.turn();
  turn.output = &no_gate;
  const absl::Cleanup without_output = [&turn] { turn.output = nullptr; };
  NumberedKeys(key).Run(turn, work);
}

}  // namespace quern::internal
