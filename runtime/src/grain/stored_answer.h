// Converts between the answer to a call and its StoredReply. For the turn of the grain.

#ifndef QUERN_RUNTIME_SRC_GRAIN_STORED_ANSWER_H_
#define QUERN_RUNTIME_SRC_GRAIN_STORED_ANSWER_H_

#include <string>

#include "quern/runtime/internal/wire_table.h"
#include "record/stored_replies.h"

namespace quern::internal {

class CopiedAsk;

// Ends the call with the reply or the error that its handler has returned. Suspends.
void StoreOutcome(StoredReplies& replies, const Envelope& envelope, const CopiedAsk& copy);

// Returns the error that a handler has returned. The outcome must be its code.
Status StoredError(const StoredReply& stored);

// Fails if the reply was stored as another sort of value than this program reads.
Status CheckStoredSort(const StoredReply& stored, const WireEntry& wire);

// Answers an ask with an encoded reply or an error. Reports the error of a tell.
void AnswerWithStored(Envelope& envelope, const WireEntry& wire,
                      const StatusOr<std::string>& reply);

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_GRAIN_STORED_ANSWER_H_
