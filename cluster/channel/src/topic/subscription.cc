#include "topic/subscription.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include <absl/strings/str_cat.h>
#include <xxhash.h>

#include "local/channel_core.h"
#include "local/network_ends.h"
#include "local/passing_errors.h"
#include "quern/channel/internal/parking.h"
#include "quern/channel/topic_limits.h"
#include "quern/runtime/internal/guarded_call.h"
#include "quern/runtime/internal/message_type.h"
#include "quern/support/backoff.h"

namespace quern::topic {
namespace {

// Uninitialised memory for one message, on the stack unless the message is large.
class MessageSlot {
 public:
  explicit MessageSlot(const channel::ValueType& type) {
    if (type.size > sizeof(small_) || type.alignment > alignof(std::max_align_t))
      large_ = {type, 1};
  }
  void* get() { return large_.get() != nullptr ? large_.get() : small_; }

 private:
  alignas(std::max_align_t) std::byte small_[1024];
  channel::ValueMemory large_;
};

// An inlet needs the name of its type.
constexpr channel::ValueType kCallType = [] {
  channel::ValueType type = channel::LocalValueType<CursorCall>();
  type.wire_name = [] { return std::string(); };
  return type;
}();

channel::Identity IdentityOfCalls(channel::Identity of_messages) {
  return {kCallType, std::move(of_messages.name), std::move(of_messages.context)};
}

}  // namespace

Duration RedeliveryPause(uint64_t tries) {
  return support::Backoff(topic_limits::kRedeliveryPauseMin, topic_limits::kRedeliveryPauseMax)
      .At(static_cast<int64_t>(tries - 1));
}

std::string RouteNameOf(const std::string& type, bool named, const std::string& subscriber) {
  return absl::StrCat(named ? "subscription\n" : "subscriber\n", type, "\n", subscriber);
}

Subscription::Subscription(Setup setup, channel::ReceiveHandle* handle)
    : type_(setup.type),
      interest_{setup.identity.name, type_.message.wire_name()},
      name_(std::move(setup.name)),
      when_full_(setup.options.when_full),
      durable_(IsDurable(setup.options)),
      named_(!setup.options.name.empty()),
      on_queue_(std::move(setup.on_queue)),
      logger_(setup.logger),
      totals_(std::move(setup.totals)),
      spool_(std::move(setup.spool)),
      cursor_(std::move(setup.cursor)) {
  const auto core = std::make_shared<channel::ChannelCore>(
      cursor_ != nullptr ? IdentityOfCalls(std::move(setup.identity)) : std::move(setup.identity),
      /*seed=*/0);
  const ReceiveOptions options{.buffer = setup.options.buffer,
                               .buffer_bytes = setup.options.buffer_bytes};
  end_ = core->OpenReceiver(options, /*id=*/1).value();  // a new channel has room for it
  inlet_ = channel::MakeInlet(end_);
  *handle = channel::ReceiveHandle(end_);
  if (spool_ != nullptr) spool_->Attach(this);
  if (cursor_ != nullptr) cursor_->Attach(end_);
}

Subscription::~Subscription() {
  if (spool_ != nullptr) spool_->Attach(nullptr);
}

void Subscription::Bind(std::function<void()> wake) {
  if (spool_ != nullptr) wake_ = wake;
  inlet_->Bind(std::move(wake));
}

// The second look arms the wake, which would cost each message if the first one did.
bool Subscription::IsFull() {
  if (spool_ != nullptr && spool_->holds_back()) return spool_->IsFull();
  return inlet_->Room(0) == 0 && inlet_->Room(1) == 0;
}

bool Subscription::HasRoom() const {
  const channel::Locked locked(*end_->core);
  return end_->inbox.NetworkRoom() > 0;
}

bool Subscription::Deliver(const Publication& publication, uint64_t interruptions,
                           uint64_t ticket) {
  if (spool_ == nullptr || publication.lost > 0) return Store(publication, interruptions, ticket);
  return spool_->Offer(publication, interruptions);
}

bool Subscription::Store(const Publication& publication, uint64_t interruptions, uint64_t ticket) {
  if (holding_) return true;
  if (publication.lost > 0) {
    Lose(publication.lost);
    return false;
  }
  if (const Status fit =
          durable_ ? internal::MessageType::Check(interest_.type, publication.value) : Status();
      absl::IsDataLoss(fit)) {
    return HoldOrLose(publication, ticket, fit);
  }
  MessageSlot slot(type_.message);
  void* const message = slot.get();
  if (const Status read = Build(publication, message); !read.ok()) {
    return HoldOrLose(publication, ticket, read);
  }
  if (TopicHeader* header = type_.header(message)) header->interruptions = interruptions;
  const channel::ValueTag tag{.origin = {.sequence = publication.log_sequence},
                              .ticket = ticket,
                              .bytes = static_cast<uint32_t>(publication.value.size())};
  Put put = TryPut(message, tag);
  for (; put == Put::kFull && when_full_ == SlowSubscriber::kDropOldest; put = TryPut(message, tag))
    DropOldest();
  type_.message.destroy(message);
  if (put == Put::kDone) {
    delivered_.store(delivered_.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
    ++totals_->delivered;
  } else if (put == Put::kFull) {
    Lose(1);
    if (when_full_ == SlowSubscriber::kDisconnect) End(TooSlow(end_->inbox.capacity()));
  }
  return put == Put::kDone;
}

Status Subscription::Build(const Publication& publication, void* slot) const {
  if (publication.decoded != nullptr) {
    const auto thrown = internal::ThrownBy([&] { type_.copy(slot, publication.decoded); });
    return thrown.has_value() ? absl::UnknownError("the copy has thrown: " + *thrown) : Status();
  }
  Status read = end_->core->identity().Decode(publication.value, publication.sign, slot);
  if (read.ok()) FillHeader(publication, type_.header(slot));
  return read;
}

bool Subscription::HoldOrLose(const Publication& publication, uint64_t ticket, const Status& why) {
  holding_ = ticket != 0 && channel::NeedsNewerProgram(why);
  if (!holding_ && parks()) {
    malformed_ = why;
    return false;
  }
  if (!holding_) Lose(1);
  if (durable_) {
    logger_.Log(holding_ ? LogLevel::kWarn : LogLevel::kError,
                holding_ ? "a durable subscription waits for a newer program"
                         : "a durable subscription loses a message",
                {{"pattern", interest_.pattern},
                 {"subscriber", name_},
                 {"sequence", publication.log_sequence},
                 {"why", why}});
  }
  return holding_;
}

// The id makes one letter of a message that is read again after a crash.
StoredRecord Subscription::LetterOf(const StoredRecord& message, const Status& why) const {
  const auto& [type, bytes, id, topic, sign] = message.record;
  durable::ParkedLetter letter{
      .source = absl::StrCat("subscription of ", name_, " to ", interest_.pattern),
      .receiver = name_,
      .type = type_.has_header ? MessageNameOf(type) : type};
  letter.route = RouteNameOf(letter.type, named_, name_);
  if (type_.has_header) {
    Codec<TravellingMessage>::Encode({{.topic = topic, .sequence = message.sequence}, bytes, sign},
                                     &letter.bytes);
  } else {
    letter.bytes = bytes;
    letter.sign = sign;
  }
  StoredRecord stored{.record = {.type = std::string(durable::kParkedType)},
                      .sequence = message.sequence,
                      .tries = 1,
                      .reason = why.ToString(absl::StatusToStringMode::kWithNoExtraData)};
  stored.record.id =
      absl::StrCat(XXH3_64bits(letter.source.data(), letter.source.size()), ".", message.sequence,
                   ".", message.stored_at.time_since_epoch().count());
  DerivedCodec<durable::ParkedLetter>::Encode(letter, &stored.record.bytes);
  return stored;
}

void Subscription::NoteParked(const StoredRecord& letter, const Status& written) {
  if (!written.ok()) Lose(1);
  if (written.ok() && on_queue_ != nullptr) on_queue_(durable::kParkedQueue, durable::kParkedType);
  logger_.Log(written.ok() ? LogLevel::kWarn : LogLevel::kError,
              written.ok() ? "a durable subscription parks a message"
                           : "a durable subscription loses a message",
              {{"pattern", interest_.pattern},
               {"subscriber", name_},
               {"sequence", letter.sequence},
               {"why", letter.reason},
               {written.ok() ? "advice" : "store",
                written.ok() ? std::string("See it with: quern parked") : written.ToString()}});
}

void Subscription::Lose(uint64_t count) {
  if (cursor_ != nullptr) cursor_->Count({.lost = count});
  *lost_ += count;
  totals_->lost += count;
}

void Subscription::WarnOfRefusals(uint64_t sequence, const Status& why) {
  logger_.Log(LogLevel::kWarn, "a durable subscription repeats a message that keeps failing",
              {{"subscriber", name_},
               {"sequence", sequence},
               {"why", why},
               {"advice", "To give a message up, call Ack() instead of Nack()."}});
}

std::function<void()> Subscription::LossCounter() {
  has_loss_counter_ = true;
  return [lost = lost_, totals = totals_] {
    ++*lost;
    ++totals->lost;
  };
}

Subscription::Put Subscription::TryPut(void* message, channel::ValueTag tag) {
  if (TopicHeader* header = type_.header(message)) header->lost = *lost_;
  channel::Locked locked(*end_->core);
  if (end_->handles == 0 || ended_) return Put::kClosed;
  if (end_->inbox.NetworkRoom() == 0) return Put::kFull;
  end_->inbox.Put(message, tag, locked);
  return Put::kDone;
}

void Subscription::DropOldest() {
  channel::HandleState no_handle;
  MessageSlot slot(type_.message);
  channel::ReceivePlace place(&no_handle, slot.get());
  {
    const channel::Locked locked(*end_->core);
    if (end_->inbox.NetworkRoom() > 0) return;  // the subscriber has read meanwhile
    end_->inbox.Take(place);
  }
  type_.message.destroy(place.slot);
  Lose(1);
}

void Subscription::End(const CloseReason& reason) {
  if (ended_.exchange(true)) return;
  cursor_ != nullptr ? cursor_->End(reason) : end_->core->Shut(reason);
}

void Subscription::Abort(const Status& why) {
  logger_.Log(LogLevel::kError, "a durable subscription ends, because it would miss messages",
              {{"subscriber", name_}, {"why", why}});
  End({.cause = CloseCause::kTooSlow, .status = why});
}

TopicStats::Subscription Subscription::Stats() const {
  TopicStats::Subscription stats{.pattern = interest_.pattern,
                                 .type = interest_.type,
                                 .name = name_,
                                 .capacity = end_->inbox.capacity(),
                                 .delivered = delivered_,
                                 .lost = *lost_};
  // The stop must not count a buffer as dropped that is on its way to the next host.
  if (spool_ != nullptr && spool_->holds_back()) return stats;
  const channel::Locked locked(*end_->core);
  stats.queued = end_->inbox.size();
  return stats;
}

}  // namespace quern::topic
