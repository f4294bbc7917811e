// Runs a call that has an idempotency key (quern/runtime/call_headers.h): answers it with the stored reply,
// or runs its handler and stores the reply. It takes the place of the handler, behind the filters.
//
// The caller has chosen the key, or Quern has derived it. A derived key that cannot hold is ignored, and
// changes nothing that the handler sees. The key of a step goes to a StepReceiver.
// It lives on the stack of the grain's turn.
//
// The reply is stored when the handler returns, and is not taken from SaveThen(). A handler may
// change it or save again, and a crash would then report half of its work as done.

#ifndef QUERN_RUNTIME_SRC_GRAIN_KEYED_CALL_H_
#define QUERN_RUNTIME_SRC_GRAIN_KEYED_CALL_H_

#include <optional>
#include <string>

#include "grain/derived_key.h"
#include "grain/request_digest.h"
#include "grain/step_key.h"
#include "messaging/envelope_extra.h"
#include "quern/runtime/call_headers.h"
#include "quern/runtime/internal/handler_table.h"
#include "record/stored_replies.h"

namespace quern::internal {

class Activation;
class CopiedAsk;
class NestedCalls;
struct Turn;

[[gnu::noinline]] inline bool HasKeyHeader(const Headers& headers) {
  return !(headers.Find(kIdempotencyKeyHeader).empty() && headers.Find(kDerivedKeyHeader).empty() &&
           headers.Find(kStepKeyHeader).empty());
}

inline bool HasIdempotencyKey(const Envelope& envelope) {
  const EnvelopeExtra* const extra = FindExtra(envelope);
  return extra != nullptr && !extra->headers.empty() && HasKeyHeader(extra->headers);
}

class KeyedCall {
 public:
  KeyedCall(Activation& activation, Thunk handler) : activation_(activation), handler_(handler) {}

  // Has the signature and the contract of a Thunk; `call` is the KeyedCall.
  static void Run(void* call, Envelope* envelope, Context& context) {
    static_cast<KeyedCall*>(call)->RunOnce(*envelope, context);
  }

  // Returns true if the caller is the handler of such a call, and has a save that waits for its reply. So
  // does a handler within a transaction.
  static bool HasHeldSave();

 private:
  void RunOnce(Envelope& envelope, Context& context);
  Status CheckKind(const Envelope& envelope) const;
  KeyedRequest RequestOf(const Envelope& envelope, WallTime now) const;
  // Returns the answer if the handler must not run. Otherwise the call runs from now on. Suspends.
  std::optional<StatusOr<std::string>> Begin(Envelope& envelope, const KeyedRequest& request,
                                             NestedCalls& nested);
  // Returns true if the call was sent before, and the grain may have lost its reply.
  bool MayHaveForgotten() const;
  void Handle(Envelope& envelope, Context& context, NestedCalls& nested);
  // Returns a digest of the State in memory, for HasLeftChange().
  uint64_t DigestOfState(const Envelope& envelope) const;
  // Returns true if the handler may have left a change to a later save, which a second run would repeat.
  bool HasLeftChange(const Envelope& envelope, bool is_transient) const;
  // Gives its key back to a message that the handler has put aside.
  void PassOn(Envelope& envelope, Turn& turn, const Headers& arrived, NestedCalls& nested);
  // Stores the outcome if a retry needs it, and returns the error for the caller. `copy` is null after an
  // exception. Suspends.
  Status End(Envelope& envelope, const Turn& turn, const CopiedAsk* copy,
             const NestedCalls& nested);
  StatusOr<std::string> Repeat(StoredReply stored) const;
  // Adds to a transient error what a retry does.
  Status WithRetryAdvice(const Status& error, Reason reason) const;
  Status CannotRepeat() const;
  StoredReplies& replies() const;
  void Answer(Envelope& envelope, const StatusOr<std::string>& reply) const;

  Activation& activation_;
  const Thunk handler_;
  const WireEntry* wire_ = nullptr;
  std::optional<RequestDigest> digest_;  // with a key of the caller
  std::optional<DerivedKey> derived_;    // otherwise
  uint64_t state_before_ = 0;            // from DigestOfState()
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_KEYED_CALL_H_
