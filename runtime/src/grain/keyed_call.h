// Runs a call that has an idempotency key (quern/runtime/call_headers.h): answers it with the stored reply,
// or runs its handler and stores the reply. It takes the place of the handler, behind the filters.
//
// The handler answers a copy of the message. So its reply is known even if the asker has given up, which is
// when a retry follows. It lives on the stack of the grain's turn.

#ifndef QUERN_RUNTIME_SRC_GRAIN_KEYED_CALL_H_
#define QUERN_RUNTIME_SRC_GRAIN_KEYED_CALL_H_

#include <optional>
#include <string>

#include "grain/request_digest.h"
#include "messaging/envelope_extra.h"
#include "quern/runtime/call_headers.h"
#include "quern/runtime/internal/handler_table.h"
#include "record/stored_replies.h"

namespace quern::internal {

class Activation;

inline bool HasIdempotencyKey(const Envelope& envelope) {
  const EnvelopeExtra* const extra = FindExtra(envelope);
  return extra != nullptr && !extra->headers.empty() &&
         !extra->headers.Find(kIdempotencyKeyHeader).empty();
}

class KeyedCall {
 public:
  KeyedCall(Activation& activation, Thunk handler) : activation_(activation), handler_(handler) {}

  // Has the signature and the contract of a Thunk; `call` is the KeyedCall.
  static void Run(void* call, Envelope* envelope, Context& context) {
    static_cast<KeyedCall*>(call)->RunOnce(*envelope, context);
  }

  // Returns true if the caller is the handler of such a call, and has a save that waits for its reply.
  static bool HasHeldSave();

 private:
  void RunOnce(Envelope& envelope, Context& context);
  Status CheckKind(const Envelope& envelope) const;
  // Returns nothing if the handler has put the message aside.
  std::optional<StatusOr<std::string>> Handle(const std::string& message, Envelope& envelope,
                                              Context& context);
  StatusOr<std::string> Repeat(StoredReply stored, const RequestDigest& digest) const;
  void Answer(Envelope& envelope, const StatusOr<std::string>& reply) const;

  Activation& activation_;
  const Thunk handler_;
  const WireEntry* wire_ = nullptr;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_KEYED_CALL_H_
