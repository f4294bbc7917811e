// A MessageSource gives one actor of this process a series of messages that other actors read as well.
// The mailbox holds a placeholder for the next one. A handler that takes a const reference gets the
// shared message itself. Any other handler, a stash and a forward get a copy, as an ask. So each
// message has a result, as if it had been asked for. Users never include this header.
//
//   Announce() -> Refused()
//              -> Lend() -> Refused()
//                        -> the handler -> Finish()
//                                       -> Postpone() -> Finish()
//
// These calls follow each other, on any thread. The source must live until Refused() or Finish(), and
// may announce the next message from then on.

#ifndef QUERN_RUNTIME_INTERNAL_MESSAGE_SOURCE_H_
#define QUERN_RUNTIME_INTERNAL_MESSAGE_SOURCE_H_

#include <cstdint>
#include <new>
#include <type_traits>
#include <utility>

#include "quern/runtime/internal/cell.h"
#include "quern/runtime/internal/envelope.h"
#include "quern/runtime/internal/signature.h"
#include "quern/runtime/protocol.h"
#include "quern/runtime/status.h"

namespace quern::internal {

// Describes the messages of a source. Their reply is void.
struct SourceType {
  const Signature* message;
  Signature placeholder;  // it has the name of the message
  uint16_t index_hint;
  void (*copy)(void* to, const void* from);
};

class MessageSource {
 public:
  MessageSource(const MessageSource&) = delete;
  MessageSource& operator=(const MessageSource&) = delete;

  // Returns true if a cell can have sources: it is an actor of this process with the default mailbox,
  // is not reentrant, and does not repeat a message after a failure. Thread-safe.
  static bool Suits(Cell& target);

  // Posts the tells that the calling handler has batched, so that a message which it then gives to a
  // source does not overtake them. Thread-safe.
  static void PostBatchedTells();

  const SourceType& type() const { return type_; }
  const CellPtr<Cell>& target() const { return target_; }

  // Returns the announced message, behind an Envelope without a signature. Neither is changed. Returns
  // null if there is no memory for it.
  virtual Envelope* Lend() = 0;
  // Says that no handler has seen the message. Ask() finds out why.
  virtual void Refused() = 0;
  // Says that the handler has returned without an answer: it has stashed, forwarded or deferred it.
  virtual void Postpone() = 0;
  // Passes the result, with all its causes (cause.h).
  virtual void Finish(const Status& result) = 0;

  // Asks the target with a copy of the message of Lend(). Suspends, and fails as Ref::Ask() does.
  Status Ask(const AskOptions& options);

 protected:
  MessageSource(const SourceType& type, CellPtr<Cell> target)
      : type_(type), target_(std::move(target)) {}
  ~MessageSource() = default;

  // Puts a placeholder into the mailbox. It never becomes a dead letter. Never waits.
  void Announce();

 private:
  const SourceType& type_;
  const CellPtr<Cell> target_;
};

// The contents of a placeholder.
struct Placeholder {
  // Calls Refused().
  static void Drop(void* placeholder);

  MessageSource* source;
  Status* returned = nullptr;  // takes the error of the handler, while that runs
};

inline bool IsPlaceholder(const Envelope& envelope) {
  return envelope.signature->destroy_message == &Placeholder::Drop;
}

template <typename Api, typename M>
constexpr SourceType MakeSourceType() {
  using Entry = SignatureFor<Api, M>;
  static_assert(std::is_void_v<ReplyOf<Api, M>>);
  Signature placeholder{};
  placeholder.message_name = TypeName<M>();
  placeholder.message_type = &kMessageType<Placeholder>;
  placeholder.message_bytes = sizeof(Placeholder);
  placeholder.destroy_message = &Placeholder::Drop;
  return {&kSignature<Entry>, placeholder,
          IndexIn<Entry>(static_cast<const SignaturesOf<Api>*>(nullptr)),
          [](void* to, const void* from) { ::new (to) M(*static_cast<const M*>(from)); }};
}

template <typename Api, typename M>
inline constexpr SourceType kSourceType = MakeSourceType<Api, M>();

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_INTERNAL_MESSAGE_SOURCE_H_
