// An ask of a stateless worker. It counts as handled before its reply leaves; otherwise the asker's
// next call could find this worker busy, and queue behind one that really is. For the activation's turn.

#ifndef QUERN_RUNTIME_SRC_GRAIN_WORKER_ASK_H_
#define QUERN_RUNTIME_SRC_GRAIN_WORKER_ASK_H_

#include "ask/reply_notice.h"
#include "grain/acceptance_gate.h"
#include "quern/runtime/internal/handler_table.h"

namespace quern::internal {

struct WorkerAsk {
  static void Run(void* erased, Envelope* envelope, Context& context) {
    auto& ask = *static_cast<WorkerAsk*>(erased);
    ReplyNotice notice(*envelope, [&ask] {
      ask.acceptance.NoteHandled();
      ask.counted = true;
    });
    ask.handler(ask.self, envelope, context);
  }

  const Thunk handler;
  void* const self;
  AcceptanceGate& acceptance;
  bool counted = false;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_WORKER_ASK_H_
