// An Audience is a copy of the subscriptions of a type, if all are actors without a filter. It is a Cell, so
// that the TellBatcher holds a handler's consecutive events as it holds tells to one actor. Each actor then
// gets them as one chain, for which it is woken once and whose messages it prefetches.
//
//   tells.Hold(key, audience, Audience::Envelop(event, sender_id));
//
// Thread-safe.

#ifndef QUERN_RUNTIME_SRC_EVENT_AUDIENCE_H_
#define QUERN_RUNTIME_SRC_EVENT_AUDIENCE_H_

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "cell/services.h"
#include "event/event_sinks.h"
#include "quern/runtime/event_stream.h"
#include "quern/runtime/internal/cell.h"

namespace quern::internal {

class Audience final : public Cell {
 public:
  // For fewer subscriptions, the mailboxes stay in the cache without chains.
  static constexpr size_t kSinksMin = 16;

  // Shared, because an event that was published before the end of a subscription is still delivered.
  using Sinks = std::vector<std::shared_ptr<EventSink>>;

  // `sinks` is not empty, and each has takes_chains().
  explicit Audience(Sinks sinks) : Cell(Environment::NextCellId()), sinks_(std::move(sinks)) {}

  // Returns an event as a message to an Audience.
  static Envelope* Envelop(AnyEvent event, uint64_t sender_id);

  // Cell:
  TellResult Post(Envelope* envelope) override;
  bool TakesChains() const override { return true; }
  void PostChain(MailboxNode* first, MailboxNode* last) override;
  std::string Path() const override { return std::string(kPath); }
  std::string_view PathView() override { return kPath; }
  CellServices& services() const override { return sinks_.front()->local_actor()->services(); }

 private:
  static constexpr std::string_view kPath = "(subscribers)";

  const Sinks sinks_;
};

}  // namespace quern::internal

#endif  // QUERN_RUNTIME_SRC_EVENT_AUDIENCE_H_
